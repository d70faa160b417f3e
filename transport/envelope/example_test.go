package envelope_test

import (
	"crypto/rand"
	"fmt"

	"serf/transport/envelope"
)

// One member seals a packet, and another opens it.
func Example() {
	ring, err := envelope.NewKeyring(nil, []byte("sixteen byte key"))
	if err != nil {
		panic(err)
	}
	cfg := envelope.Default()
	cfg.Label = "blue"

	var seed [envelope.NonceSeedBytes]byte
	rand.Read(seed[:]) // each Sealer needs a new seed
	sealer := envelope.NewSealer(cfg, envelope.NewNonceCounter(seed))
	packet, err := sealer.SealPacket(nil, ring, []byte("\x08hello\x08world"), []uint16{6, 6}, true)
	if err != nil {
		panic(err)
	}

	messages, err := envelope.NewOpener(cfg).OpenPacket(ring, packet)
	if err != nil {
		panic(err)
	}
	for m, ok := messages.Next(); ok; m, ok = messages.Next() {
		fmt.Printf("%q\n", m)
	}
	// Output:
	// "\bhello"
	// "\bworld"
}
