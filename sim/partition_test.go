package sim

import (
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// cut partitions a cluster of 100 into two sides for the given time. It checks that each side has
// marked the other as failed, or removed it if removed is set, and that all members agree within
// two minutes after healing.
func cut(t *testing.T, o Options, duration time.Duration, removed bool) {
	t.Helper()
	o.Hosts, o.Network, o.Direct = 100, lan, true
	if removed {
		o.Seeds = []int{0, 99} // one on each side
	}
	w := joined(t, o)
	w.CutOff()
	w.Run(duration)
	for i := range o.Hosts {
		others := 0
		for _, m := range w.View(i).Members {
			if across := w.byName[m.Name] < 40 != (i < 40); across {
				others++
				if m.Status != eventbus.StatusFailed {
					t.Fatalf("after %v host %d shows %s as %v", duration, i, m.Name, m.Status)
				}
			}
		}
		if gone := others == 0; gone != removed {
			t.Fatalf("after %v host %d has %d members of the other side", duration, i, others)
		}
	}
	w.Heal()
	begin := w.Now()
	agree(t, w, "after healing", 2*time.Minute)
	t.Logf("converged %v after healing", w.Now()-begin)
}

// By default, failed members are removed after a day. Here it is 10 minutes. A test in long_test.go
// uses the default.
func TestSidesThatRemovedEachOtherRejoin(t *testing.T) {
	testutil.Long(t)
	c := membership.DefaultLAN()
	c.ReconnectTimeout, c.TombstoneTimeout = 10*time.Minute, 10*time.Minute
	cut(t, Options{Seed: 33, Cluster: &c}, 12*time.Minute, true)
}

// After healing, each update is new to one half of the cluster only, and only that half gossips it.
// It must still reach all members soon.
func TestPartitionHealsWithinSeconds(t *testing.T) {
	testutil.Long(t)
	for _, hosts := range []int{30, 100} {
		for seed := range uint64(6) {
			w := joined(t, Options{Seed: 40 + seed, Hosts: hosts, Network: lan, Direct: true})
			w.CutOff()
			w.Run(5 * time.Minute)
			w.Heal()
			agree(t, w, "after healing", 12*time.Second)
		}
	}
}
