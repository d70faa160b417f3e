package sim

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// pruneWorld returns a cluster at rest. Its hosts with an odd number use the given variant.
func pruneWorld(t *testing.T, seed uint64, hosts int, odd swim.Variant) *World {
	w := joined(t, Options{
		Seed: seed, Hosts: hosts, Network: lan, Direct: true, Shared: true,
		ClusterOf: func(host int) *membership.Config {
			c := membership.DefaultLAN()
			c.Swim.Variant = [...]swim.Variant{{}, odd}[host%2]
			return &c
		},
	})
	w.Run(30 * time.Second)
	return w
}

// favour delays the packets from a host to all but the given ones. If one of these is among the
// first receivers of its prune, the refutation overtakes the prune everywhere.
func favour(w *World, from int, hosts ...int) {
	w.RemoveRules()
	w.AddRule(&Rule{From: []int{from}, To: w.Others(hosts), Delay: 300 * time.Millisecond})
}

// A running member refutes its prune, so two intents spread. No member may gossip either twice.
func TestPruneOfARunningMemberCostsBoundedGossip(t *testing.T) {
	const hosts = 20
	// The transmit limit for 10 to 99 members is twice RetransmitMult.
	limit := float64(2 * 2 * membership.DefaultLAN().Swim.RetransmitMult)
	for name, odd := range map[string]swim.Variant{"alone": {}, "beside HashiCorp Serf": {HashiCorp: true}} {
		w, most := pruneWorld(t, 1, hosts, odd), 0.0
		for pruned := range hosts {
			most = max(most, copies(w, func() {
				operator := (pruned + 2) % hosts
				favour(w, operator, pruned)
				testutil.Require(t, w.ForceLeave(operator, pruned, true))
				w.Run(8 * time.Second)
			}))
			testutil.Want(t, fmt.Sprint(name, ": gossip after prune ", pruned), copies(w, func() {}), 0)
		}
		t.Logf("%s: at most %.1f packets for each host", name, most)
		if most > limit {
			t.Errorf("%s: got %.1f packets for each host, want at most %.0f", name, most, limit)
		}
	}
}

// The prunes are sent together, as by serf prune. Host 0 is the seed, and has never joined.
func TestHostsThatStopAfterTheirPruneNeverFail(t *testing.T) {
	const hosts, pruned = 12, 4
	for seed := range uint64(20) {
		w := pruneWorld(t, seed, hosts, swim.Variant{})
		w.Observe = func(host int, e *membership.Effect) {
			isMember := e.Kind == membership.EffectNotice && e.Notice.Kind == membership.NoticeMember
			if isMember && e.Notice.Type == eventbus.MemberFailed {
				t.Errorf("seed %d: host %d reports %s as failed", seed, host, e.Notice.Member.Name)
			}
		}
		favour(w, hosts-1, 0, 1, 2, 3)
		for i := range pruned {
			testutil.Require(t, w.ForceLeave(hosts-1, i, true))
		}
		w.Run(5 * time.Second)
		for i := range pruned {
			w.Crash(i)
		}
		w.Run(time.Minute)
		testutil.Want(t, fmt.Sprint("seed ", seed, ": members"), len(w.View(pruned).Known()), hosts-pruned)
	}
}
