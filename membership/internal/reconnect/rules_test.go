package reconnect_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/reconnect"
	"serf/membership/snapshot"
	"serf/sim/testutil"
	"serf/swim"
)

type scene struct {
	*parttest.Parts
	rc *reconnect.Reconnector
}

func newScene(members int, changes ...func(*env.Settings)) scene {
	p := parttest.New(members, changes...)
	rc := reconnect.New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Gossip, &p.Recorder)
	return scene{p, &rc}
}

func targets(first, last int) (list []snapshot.JoinTarget) {
	for i := first; i <= last; i++ {
		list = append(list, parttest.Target(i))
	}
	return list
}

func lost(list ...snapshot.JoinTarget) func(*env.Settings) {
	return func(c *env.Settings) { c.Recovered = &snapshot.Recovered{Failed: list} }
}

func at(host int) []snapshot.JoinTarget { return []snapshot.JoinTarget{{Addr: parttest.Addr(host)}} }

func noPings(c *env.Settings) { c.ProbeInterval = 0 }

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		changes, _ := s.Table.TakeChanges()
		for i := range changes {
			s.rc.OnMemberChange(s.Now, &changes[i].Change)
		}
		s.rc.FireRejoin(s.Now)
		s.rc.FireReconnect(s.Now)
		s.rc.FireSeek(s.Now)
		s.rc.Arm(s.At())
		return s.rc.Deadline()
	})
}

// round returns what one round of reconnects does.
func (s scene) round() string {
	s.run(s.Settings.ReconnectInterval)
	return s.Did()
}

func (s scene) otherCluster(name string, host int) {
	s.rc.OnExchange(&swim.Event{FromName: name, From: parttest.Addr(host), Err: swim.ErrOtherCluster})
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

func TestLoneMemberBacksOffUpToTheInterval(t *testing.T) {
	for interval, want := range map[time.Duration]string{
		0:                      "[0s 1s 3s 7s 15s 31s 1m1s]",
		20 * time.Second:       "[0s 1s 3s 7s 15s 31s 51s]",
		500 * time.Millisecond: "[0s 1s 2s 3s 4s 5s 6s]",
	} {
		s := newScene(1, lost(parttest.Target(1)), func(c *env.Settings) { c.ReconnectInterval = interval })
		s.run(70 * time.Second)
		times := s.Times("log attempt")
		testutil.Want(t, fmt.Sprint("attempts with ", interval), fmt.Sprint(times[:7]), want)
		testutil.Want(t, "counted", s.Env.Stats.Rejoins, uint64(len(times)))
	}
}

func TestLoneMemberTriesAllCandidatesInTurn(t *testing.T) {
	s := newScene(1, lost(targets(1, 10)...), func(c *env.Settings) { c.ReconnectInterval = 0 })
	s.run(0)
	testutil.Want(t, "first attempts", len(s.Times("rejoin")), 8)
	s.run(time.Second)
	testutil.Want(t, "attempts of the last", fmt.Sprint(s.Times("rejoin m10")), "[1s]")
	s.Did()
	end := func(i int, err error) string {
		return fmt.Sprint(s.rc.OnExchange(&swim.Event{Exchange: swim.Exchange(2 * i), Err: err}), " ", s.Did())
	}
	testutil.Want(t, "busy", end(16, swim.ErrBusy), "false ")
	for i := 1; i <= 11; i++ {
		testutil.Want(t, fmt.Sprint("failure ", i), end(i, errors.New("refused")) == "false log all failed", i == 10)
	}
	testutil.Want(t, "only itself", end(12, nil), "true log joined itself")
	s.Node.Err = swim.ErrBusy
	s.run(2 * time.Second)
	testutil.Want(t, "no free stream", s.Did(), "log attempt, log dropped")
	s.Join(1, 1)
	testutil.Want(t, "success", end(13, nil), "true log rejoined")
	testutil.Want(t, "repeated result", end(13, nil), "false ")
}

func TestLostMembersAreUsableAndDistinct(t *testing.T) {
	s := newScene(1, lost(parttest.Target(1), parttest.Target(1), parttest.Target(0), at(2)[0],
		snapshot.JoinTarget{Name: "old", Addr: parttest.Addr(0)}, snapshot.JoinTarget{Name: "nowhere"}))
	testutil.Want(t, "lost", fmt.Sprint(s.rc.Lost(), s.rc.LostNames()), "2 [m1]")
	s.otherCluster("m1", 9)
	testutil.Want(t, "other cluster elsewhere", s.Did(), "log other cluster")
	s.otherCluster("m1", 1)
	testutil.Want(t, "other cluster", s.Did(), "log other cluster, record gone m1")
}

func TestLostMembersExpireOnlyInACluster(t *testing.T) {
	for members, want := range map[int]int{1: 2, 2: 0} {
		s := newScene(members, lost(targets(5, 6)...))
		s.run(59 * time.Minute)
		testutil.Want(t, "lost before the timeout", s.rc.Lost(), 2)
		s.run(2 * time.Minute)
		testutil.Want(t, "lost after it", s.rc.Lost(), want)
		testutil.Want(t, "records", len(s.Times("record gone")), 2-want)
	}
}

func TestFirstPushPullRemovesLeftMembersBeyondTheLostOnes(t *testing.T) {
	for synced, want := range map[bool]string{false: "record gone m1030", true: ""} {
		s := newScene(1, lost(targets(1, 1030)...))
		s.Join(1029, 1029)
		if synced {
			s.Env.MarkSynced()
		}
		s.rc.AbandonLeft([]string{"m1029", "m1030", "m2000"})
		testutil.Want(t, "records", fmt.Sprint(s.Did(), s.rc.Lost()), want+"1024")
	}
}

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
	testutil.Want(t, "contacts", s.Did()+s.Counted(), "")
}

func TestLostMemberIsAbandonedOnlyOnce(t *testing.T) {
	s := newScene(1, lost(targets(1, 2)...))
	for range 2 {
		s.rc.AbandonLost("m1")
	}
	testutil.Want(t, "records and lost members", fmt.Sprint(s.Did(), s.rc.LostNames()), "record gone m1[m2]")
}

func TestLostMemberAtTheAddressOfAnAliveOneIsAbandoned(t *testing.T) {
	s := newScene(2, lost(snapshot.JoinTarget{Name: "former", Addr: parttest.Addr(1)}))
	s.run(20 * s.Settings.ReconnectInterval)
	testutil.Want(t, "effects", s.Did(), "record gone former")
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
