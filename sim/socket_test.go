package sim

import (
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim"
)

func TestBurstOfPacketsOverflowsTheSocket(t *testing.T) {
	const packets = 1000
	for _, test := range []struct {
		apart   time.Duration
		dropped uint64
	}{{0, packets - 1 - inboxMax}, {time.Microsecond, packets/2 - inboxMax}, {2 * time.Microsecond, 0}} {
		for _, direct := range []bool{true, false} {
			w := newWorld(t, Options{Seed: 1, Hosts: 2, Direct: direct})
			testutil.Require(t, w.Start(0))
			testutil.Require(t, w.Start(1))
			for range packets {
				e := swim.Effect{Kind: swim.EffectPacket, To: w.hosts[1].addr()}
				e.Batch.Body = swim.AppendPing(nil, &swim.Ping{Node: []byte(w.Name(1))})
				e.Batch.Sizes = append(e.Batch.Sizes, uint16(len(e.Batch.Body)))
				w.hosts[0].sendPacket(&e)
				w.Run(test.apart)
			}
			w.Run(time.Millisecond)
			s, _ := w.Stats(1)
			// The members send a few packets of their own.
			if got := w.Counts().InboxFull; got < test.dropped || got > test.dropped+test.dropped/50 || s.Swim.PingsAnswered != packets-got {
				t.Errorf("%v apart, direct %v: %d dropped and %d answered, want %d dropped", test.apart, direct, got, s.Swim.PingsAnswered, test.dropped)
			}
		}
	}
}
