package reconnect_test

import (
	"strings"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/sim/testutil"
	"serf/swim"
)

func noPings(c *env.Settings) { c.ProbeInterval = 0 }

// round returns what one round of reconnects does.
func (s scene) round() string {
	s.run(s.Settings.ReconnectInterval)
	return s.Did()
}

func TestFailedMemberIsContactedWhereItMayBe(t *testing.T) {
	const plain = "log reconnect, rejoin m1"
	for _, tt := range []struct {
		what   string
		before func(scene)
		want   string
	}{
		{"failed", func(scene) {}, plain},
		{"claimed elsewhere", func(s scene) { s.Node.Claims["m1"] = parttest.Addr(9) }, plain + ", rejoin m1@9"},
		{"claimed at its address", func(s scene) { s.Node.Claims["m1"] = parttest.Addr(1) }, plain},
		{"other cluster", func(s scene) { s.otherCluster("m1", 1) }, "log other cluster"},
		{"other cluster elsewhere", func(s scene) { s.otherCluster("m1", 9) }, "log other cluster, " + plain},
		{"other cluster, claimed elsewhere", func(s scene) { s.otherCluster("m1", 1); s.Node.Claims["m1"] = parttest.Addr(9) }, "log other cluster, " + plain + "@9"},
		{"other cluster at a seed", func(s scene) { s.rc.ReplaceSeeds(at(1), nil); s.otherCluster("m1", 1); s.Env.SetState(env.Alive) }, ""},
		{"no free stream", func(s scene) { s.Node.Err = swim.ErrBusy }, "log reconnect, log dropped"},
		{"leaving", func(s scene) { s.run(0); s.Env.SetState(env.Leaving) }, ""},
	} {
		s := newScene(2, noPings)
		s.Depart(1, false)
		s.Counted()
		tt.before(s)
		got := s.round()
		if tt.what == "other cluster at a seed" {
			testutil.Want(t, tt.what, strings.Contains(got, "log reconnect, seed m1"), true)
			continue
		}
		testutil.Want(t, tt.what, got, tt.want)
		testutil.Want(t, tt.what+": counted", s.Counted() == "Reconnects", strings.Contains(tt.want, "log reconnect"))
	}
}

func TestClusterContactsEachCandidateOncePerRound(t *testing.T) {
	for _, tt := range []struct{ alive, failed, least, most int }{{10, 1, 3, 20}, {2, 5, 230, 270}, {1, 20, 800, 800}} {
		s := newScene(tt.alive+tt.failed, noPings)
		for i := range tt.failed {
			s.Depart(tt.alive+i, false)
		}
		s.run(100 * s.Settings.ReconnectInterval)
		if got := len(s.Times("rejoin")); got < tt.least || got > tt.most {
			t.Errorf("%+v: %d contacts in 100 rounds", tt, got)
		}
		for i := range tt.failed {
			testutil.Want(t, "each is contacted", len(s.Times("rejoin "+parttest.Name(tt.alive+i))) > 0, true)
		}
		testutil.Want(t, "rounds are skipped", s.Env.Stats.ReconnectsSkipped > 0, tt.failed == 1)
	}
}

func TestFailedMembersArePingedForTenMinutesOrWhileAlone(t *testing.T) {
	for _, tt := range []struct {
		what        string
		members     int
		change      func(scene)
		least, most int // pings in 20 minutes
	}{
		{"alone", 2, func(scene) {}, 1100, 1300},
		{"three others", 5, func(scene) {}, 130, 170},
		{"other cluster", 2, func(s scene) { s.otherCluster("m1", 1) }, 0, 0},
		{"address is in use", 2, func(s scene) { s.Join(7, 1) }, 0, 0},
		{"disabled", 2, func(s scene) { s.Settings.ReconnectInterval = 0 }, 0, 0},
		{"leaving", 2, func(s scene) { s.Env.SetState(env.Leaving) }, 0, 0},
		{"returned", 2, func(s scene) { s.run(0); s.Join(1, 1); s.Wait(2 * time.Second) }, 0, 0},
	} {
		s := newScene(tt.members)
		s.Depart(1, false)
		tt.change(s)
		s.run(20 * time.Minute)
		if got := len(s.Times("ping m1")); got < tt.least || got > tt.most {
			t.Errorf("%s: %d pings, want %d to %d", tt.what, got, tt.least, tt.most)
		}
		testutil.Want(t, tt.what+": contacts", len(s.Times("rejoin")) > 0, tt.most > 0)
		testutil.Want(t, tt.what+": idle", s.rc.Deadline() == env.Never, tt.what == "disabled" || tt.what == "leaving" || tt.what == "returned")
	}
}

func TestHashiCorpVariantReconnectsWithoutPings(t *testing.T) {
	s := newScene(2, func(c *env.Settings) { c.HashiCorp = true })
	s.Depart(1, false)
	s.run(10 * s.Settings.ReconnectInterval)
	testutil.Want(t, "pings", len(s.Times("ping m1")), 0)
	testutil.Want(t, "reconnects", len(s.Times("rejoin m1")), 10)
}

func TestAckOfAFailedMemberStartsFewContacts(t *testing.T) {
	for members, want := range map[int]int{2: 8, 3: 1} {
		s := newScene(members)
		s.Depart(1, false)
		for range 2 {
			for range 10 {
				s.rc.OnFailedAck(s.Now, s.Table.Member("m1"))
				s.rc.FireSeek(s.Now)
			}
			testutil.Want(t, "contacts in an interval", strings.Count(s.Did(), "rejoin m1"), want)
			testutil.Want(t, "timers are armed", s.Env.Changed(), true)
			s.Wait(s.Settings.ReconnectInterval)
		}
	}
}

func TestTimersStopWhenNoMemberIsMissing(t *testing.T) {
	for what, s := range map[string]scene{"failed": newScene(2), "lost": newScene(1, lost(parttest.Target(1)))} {
		if what == "failed" {
			s.Depart(1, false)
		}
		s.run(0)
		s.Join(1, 1)
		s.run(0)
		testutil.Want(t, "deadline after the return of a "+what+" member", s.rc.Deadline(), env.Never)
	}
}

func TestSecondFailureIsPingedLikeTheFirst(t *testing.T) {
	s := newScene(3)
	for range 2 {
		s.Depart(1, false)
		s.run(time.Minute)
		testutil.Want(t, "is pinged at first", len(s.Times("ping m1")) > 20, true)
		s.run(10 * time.Minute)
		s.Did()
		s.run(time.Minute)
		testutil.Want(t, "pings later", len(s.Times("ping m1")), 0)
		s.Join(1, 1)
	}
}

func TestPingsResumeAfterTheContactThatAnAckCauses(t *testing.T) {
	s := newScene(2, func(c *env.Settings) { c.ReconnectInterval = time.Hour })
	s.Depart(1, false)
	s.rc.OnFailedAck(s.Now, s.Table.Member("m1"))
	s.run(5 * time.Second)
	testutil.WantList(t, "contacts", s.Times("rejoin m1"), 0)
	testutil.Want(t, "is pinged", len(s.Times("ping m1")) > 0, true)
}

// m1 and m2 have failed at an address that now belongs to m9. Each round picks one of them, and one
// of m3 and m4.
func TestReusedAddressDoesNotEndARound(t *testing.T) {
	s := newScene(5, noPings)
	s.Join(2, 1)
	for i := 1; i <= 4; i++ {
		s.Depart(i, false)
	}
	s.Join(9, 1)
	s.run(20 * s.Settings.ReconnectInterval)
	testutil.Want(t, "contacts", len(s.Times("rejoin")), 20)
	testutil.Want(t, "contacts of m1", len(s.Times("rejoin m1")), 0)
}
