package membership

import (
	"testing"
	"time"
)

func TestTroubleListsTheErrorCounters(t *testing.T) {
	s, sum := Stats{Counters: Counters{EventLost: 3}}, uint64(0)
	s.Trouble(func(_ string, n uint64) { sum += n })
	if sum != 3 {
		t.Errorf("the counters add up to %d, want 3", sum)
	}
}

func TestHoldStopsProbes(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.joinAll()
	h := w.hosts[0]
	w.isolate(h)
	h.Hold(w.now, true)
	h.drain()
	before := h.Stats().Swim.Probes
	w.run(10 * time.Second)
	if n := h.Stats().Swim.Probes - before; n > 1 {
		t.Errorf("%d probes, want at most the one that blocks", n)
	}
}
