package sim

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

// Both agents are waiting for their only join address when each contacts the other one.
func TestSilentJoinAddressDoesNotDelayARejoin(t *testing.T) {
	for seed := range uint64(4) {
		w := services(t, Options{Seed: seed, Hosts: 3, Snapshots: true}, 1, 0)
		w.Partition(0)
		w.Run(time.Minute)
		w.Crash(1)
		w.Crash(2)
		for _, host := range []int{1, 2} {
			testutil.Require(t, w.Start(host))
			testutil.Require(t, w.Join(host, 0))
		}
		start := w.Now()
		w.RunUntil(time.Minute, 100*time.Millisecond, func() bool { return len(w.View(1).Members) > 1 })
		if took := w.Now() - start; took > time.Second {
			t.Errorf("seed %d: the agents have met after %v", seed, took)
		}
	}
}
