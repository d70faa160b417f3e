package membership

import (
	"testing"
	"time"
)

// The firewall drops streams at first, so the port is known neither to accept nor to refuse them.
func TestRefusalsOfAnUnprovenPortCauseNoFailure(t *testing.T) {
	for seed := range uint64(10) {
		w := newWorld(t, seed, 4, withLAN)
		h := w.hosts[3]
		h.firewalled = true
		w.joinAll()
		w.run(10 * time.Second)
		w.refuses = true
		resume := h.suspend()
		w.run(4500 * time.Millisecond)
		resume()
		w.run(10 * time.Second)
		for _, o := range w.hosts {
			if n := o.counters.Failures; n > 0 {
				t.Errorf("seed %d: %s has reported %d failures", seed, o.name, n)
			}
		}
	}
}
