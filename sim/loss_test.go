package sim

import (
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

// falseFailures returns how often healthy members are marked as failed within five minutes in which
// a share of all packets is lost. Members with an odd number use the second variant.
func falseFailures(t *testing.T, seed uint64, loss float64, even, odd swim.Variant) uint64 {
	lossy := lan
	lossy.Loss, lossy.Resend = loss, true
	w, err := NewWorld(Options{
		Seed: seed, Hosts: 30, Network: lossy, Direct: true, Shared: true,
		ClusterOf: func(host int) *membership.Config {
			c := membership.DefaultLAN()
			c.Swim.Variant = [...]swim.Variant{even, odd}[host%2]
			return &c
		},
	})
	testutil.Require(t, err)
	testutil.Require(t, w.Populate())
	w.Run(5 * time.Minute)
	if w.Suspicions() == 0 {
		t.Error("no member was suspected")
	}
	return w.Counts().Accused
}

func TestLossDoesNotFailHealthyMembers(t *testing.T) {
	testutil.Long(t)
	for seed := range uint64(4) {
		if n := falseFailures(t, seed, 0.3, swim.Variant{}, swim.Variant{}); n != 0 {
			t.Errorf("seed %d: healthy members were marked as failed %d times", seed, n)
		}
	}
}

// HashiCorp Serf does not ask a suspect before it declares it dead. It depends on the gossip of the
// refutation. With less loss, false failures are too rare for a comparison of eight runs.
func TestForwardedRefutationsProtectMembersWithoutChecks(t *testing.T) {
	testutil.Long(t)
	reference := swim.Variant{SuspectsNotAsked: true, RefutationsEqual: true, PushPullsOnTime: true, GossipTicks: true, PingsNotRepeated: true}
	var with, without uint64
	for seed := range uint64(8) {
		with += falseFailures(t, seed, 0.45, swim.Variant{}, reference)
		without += falseFailures(t, seed, 0.45, swim.Variant{GossipTicks: true}, reference)
	}
	if without <= with {
		t.Errorf("%d false failures, and %d if refutations wait for gossip rounds: want more", with, without)
	}
}
