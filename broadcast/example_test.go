package broadcast_test

import (
	"fmt"
	"math"
	"net/netip"

	"serf/broadcast"
)

func Example() {
	q := broadcast.New(broadcast.Config{RetransmitMult: 1, MessageBytesMax: 100})
	q.Push("node-a", []byte("a is suspected"), false)
	q.Push("node-a", []byte("a is alive"), true) // replaces the older message about node-a

	var packet broadcast.Batch
	q.TakeFor(netip.AddrPort{}, &packet, 2, 1398, 5, broadcast.Selection{Below: math.MaxInt, Copies: 1})
	for message := range packet.All {
		fmt.Printf("%s\n", message)
	}
	finished, _ := q.NextFinished()
	fmt.Println(finished.Why)
	// Output:
	// a is alive
	// sent
}
