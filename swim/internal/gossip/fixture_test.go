package gossip_test

import (
	"bytes"
	"time"

	"serf/broadcast"
	"serf/swim/internal/parttest"
	"serf/swim/internal/wire"
)

func userMessage(size int) []byte { return bytes.Repeat([]byte{byte(wire.TypeUser)}, size) }

// attach returns parts of two members, and a queue of the application.
func attach(mult int) (*parttest.Parts, *broadcast.Queue) {
	p, q := parttest.New(2), broadcast.New(broadcast.Config{RetransmitMult: mult})
	p.Send.Attach(q)
	p.Wait(time.Minute)
	return p, q
}
