package sim

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// handoverMeter counts the encrypted bytes that all hosts send, with and without the handovers at
// the end of their push/pulls.
type handoverMeter struct{ with, without int }

func (m *handoverMeter) observe(b *testing.B, w *World) {
	exact, err := newMeter()
	testutil.Require(b, err)
	size := func(sealed []byte, err error) int {
		testutil.Require(b, err)
		return len(sealed)
	}
	sizeOfState := func(s swim.State) int {
		return size(exact.sealer.SealStream(nil, exact.ring, swim.AppendState(nil, &s), false))
	}
	w.Observe = func(_ int, e *membership.Effect) {
		if e.Kind != membership.EffectSwim {
			return
		}
		switch wire := e.Wire; {
		case wire.Kind == swim.EffectPacket:
			n := HeaderBytes + size(exact.sealer.SealPacket(nil, exact.ring, wire.Batch.Body, wire.Batch.Sizes, wire.Checksum))
			m.with += n
			m.without += n
		case wire.State != nil:
			s := *wire.State
			m.with += sizeOfState(s)
			s.User, _, _ = bytes.CutLast(s.User, []byte("\xa2w1"))
			m.without += sizeOfState(s)
		}
	}
}

// takeGrowth returns by how many percent the handovers have increased the traffic since its last call.
func (m *handoverMeter) takeGrowth() float64 {
	growth := 100 * float64(m.with-m.without) / float64(m.without)
	*m = handoverMeter{}
	return growth
}

// BenchmarkHandoverTraffic measures a cluster without departed members: its first ten minutes, ten
// later ones, and the 10 s after a host has joined again.
func BenchmarkHandoverTraffic(b *testing.B) {
	for _, hosts := range []int{3, 10, 50} {
		b.Run(fmt.Sprint("hosts=", hosts), func(b *testing.B) {
			for b.Loop() {
				w := joined(b, Options{Seed: 1, Hosts: hosts, Network: lan})
				var meter handoverMeter
				meter.observe(b, w)
				w.Run(10 * time.Minute)
				b.ReportMetric(meter.takeGrowth(), "%young")
				w.Run(10 * time.Minute)
				b.ReportMetric(meter.takeGrowth(), "%idle")
				w.Crash(1)
				w.Wipe(1)
				testutil.Require(b, w.Start(1))
				testutil.Require(b, w.Join(1, 0))
				w.Run(10 * time.Second)
				b.ReportMetric(meter.takeGrowth(), "%join")
			}
		})
	}
}
