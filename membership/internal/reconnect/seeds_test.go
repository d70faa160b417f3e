package reconnect_test

import (
	"slices"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

func TestLiteralSeedOfALeftMemberLeadsOnlyToItsCluster(t *testing.T) {
	for _, tt := range []struct {
		what   string
		before func(scene)
		want   string
	}{
		{"never a member", func(s scene) { s.rc.ReplaceSeeds(at(1), nil) }, "seed @1"},
		{"left", func(s scene) { s.rc.ReplaceSeeds(at(1), nil); s.Join(1, 1); s.Depart(1, true) }, "rejoin m1"},
		{"failed", func(s scene) { s.rc.ReplaceSeeds(at(1), nil); s.Join(1, 1); s.Depart(1, false) }, "seed @1"},
		{"resolved", func(s scene) { s.rc.ReplaceSeeds(nil, at(1)); s.Join(1, 1); s.Depart(1, true) }, "seed @1"},
		{"left before", func(s scene) { s.Join(1, 1); s.Depart(1, true); s.Forget(); s.rc.ReplaceSeeds(at(1), nil) }, "rejoin m1"},
		{"removed", func(s scene) {
			s.rc.ReplaceSeeds(at(1), nil)
			s.Join(1, 1)
			s.Depart(1, false)
			s.Table.OnLeaveIntent(0, 9, "m1", true)
			s.run(0)
			s.rc.ReplaceSeeds(at(1), nil)
		}, "rejoin m1"},
		{"alive successor", func(s scene) {
			s.Join(1, 1)
			s.Depart(1, false)
			s.Join(2, 1)
			s.Join(3, 1)
			s.Depart(3, false)
			s.rc.ReplaceSeeds(at(1), nil)
			s.Depart(2, true)
			s.Forget()
		}, "rejoin m2@1"},
	} {
		s := newScene(1, func(c *env.Settings) { c.ReconnectInterval = 0 })
		tt.before(s)
		s.run(0)
		testutil.Want(t, tt.what, s.Did(), "log attempt, "+tt.want)
	}
}

func TestSeedOfAPresentMemberIsNotContacted(t *testing.T) {
	s := newScene(3)
	s.Table.OnLeaveIntent(0, 5, "m2", false)
	s.rc.ReplaceSeeds(append(targets(0, 2), snapshot.JoinTarget{Name: "nowhere"}), nil)
	s.Counted()
	s.run(time.Hour)
	testutil.Want(t, "contacts: effects", s.Did(), "")
	testutil.Want(t, "contacts: counters", s.Counted(), "")
}

// The list has the local member, the failed m1, the left m2, and a host that was never a member.
func TestEachSeedIsContactedByItsOwnHistory(t *testing.T) {
	s := newScene(3, func(c *env.Settings) { c.ReconnectInterval = 0 })
	s.rc.ReplaceSeeds(slices.Concat(at(0), at(1), at(2), at(9)), nil)
	s.Depart(1, false)
	s.Depart(2, true)
	s.run(0)
	testutil.Want(t, "effects", s.Did(), "log attempt, seed @1, log attempt, rejoin m2, log attempt, seed @9")
}

func TestReplacedSeedsKeepTheirOwnFormerMembers(t *testing.T) {
	s := newScene(3, func(c *env.Settings) { c.ReconnectInterval = 0 })
	s.rc.ReplaceSeeds(slices.Concat(at(1), at(2)), nil)
	for i := 1; i <= 2; i++ {
		s.Depart(i, false)
		s.Table.OnLeaveIntent(0, 9, parttest.Name(i), true)
	}
	s.Forget()
	s.rc.ReplaceSeeds(slices.Concat(at(2), at(9), at(1)), nil)
	s.run(0)
	testutil.Want(t, "effects", s.Did(), "log attempt, rejoin m2, log attempt, seed @9, log attempt, rejoin m1")
}
