package membership

import (
	"testing"
	"time"
)

// checkRefusingPause pauses h while its firewall refuses streams. No observer may report a failure.
func (w *world) checkRefusingPause(seed uint64, h *host, observers []*host) {
	w.t.Helper()
	w.refuses = true
	resume := h.suspend()
	w.run(4500 * time.Millisecond)
	resume()
	w.run(10 * time.Second)
	for _, o := range observers {
		if n := o.Stats().Failures; n > 0 {
			w.t.Errorf("seed %d: %s has reported %d failures", seed, o.name, n)
		}
	}
}

// The firewall drops streams at first, so the port is known neither to accept nor to refuse them.
func TestRefusalsOfAnUnprovenPortCauseNoFailure(t *testing.T) {
	for seed := range uint64(10) {
		w := newWorld(t, seed, 4, withLAN)
		h := w.hosts[3]
		h.firewalled = true
		w.joinAll()
		w.run(10 * time.Second)
		w.checkRefusingPause(seed, h, w.hosts)
	}
}

// A second agent had the name for a moment. The member has answered since, so it has not moved.
func TestRefusalsAfterAnOldClaimCauseNoFailure(t *testing.T) {
	for seed := range uint64(10) {
		w := newWorld(t, seed, 5, withLAN)
		h, claimant := w.hosts[3], w.hosts[4]
		h.firewalled = true
		for _, o := range w.hosts[1:4] {
			o.join(w.hosts[0])
		}
		w.startClaimant(claimant, h, w.hosts[0], withLAN)
		w.waitFor(20*time.Second, "the claimant loses the name", func() bool { return claimant.lost })
		claimant.crash()
		w.run(10 * time.Second)
		w.checkRefusingPause(seed, h, w.hosts[:4])
	}
}
