package roster_test

import (
	"fmt"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/roster"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim"
)

const far = 1 << 40

type scene struct {
	*parttest.Parts
	syncer *roster.Syncer
}

func newScene(members int, changes ...func(*env.Settings)) scene {
	p := parttest.New(members, changes...)
	y := roster.NewSyncer(&p.Table, p.Node.IsUnconfirmed)
	return scene{p, &y}
}

func (s scene) leave(ltime uint64, name string, prune bool) {
	s.Table.OnLeaveIntent(s.At(), ltime, name, prune)
}
func (s scene) join(ltime uint64, name string) { s.Table.OnJoinIntent(s.At(), ltime, name) }

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		s.Table.Fire(s.At(), func(name string) bool { return env.IsAlive(s.Node.Lookup(name)) })
		s.Table.Arm(s.At())
		return s.Table.Deadline()
	})
}

// listing returns a push/pull that has one member.
func listing(name string, ltime uint64, left bool) *roster.PushPull {
	state := &roster.PushPull{StatusLTimes: []roster.StatusLTime{{Name: name, LTime: ltime}}}
	if left {
		state.LeftMembers = []string{name}
	}
	return state
}

func (s scene) merge(name string, ltime uint64, left bool) {
	s.Env.Reject(s.syncer.Merge(s.At(), listing(name, ltime, left)))
}

func (s scene) encode() []byte { return s.syncer.Encode(s.At(), wire.Clocks{}, []byte{0xc0}) }

// statuses is what a push/pull says about the members.
type statuses struct {
	ltimes []uint64 // of m0, m1 and so on
	left   []string
}

// wantAdvertised checks the statuses in a push/pull of s.
func (s scene) wantAdvertised(t *testing.T, what string, want statuses) {
	t.Helper()
	state, _ := roster.DecodePushPull(s.encode(), nil)
	var ltimes []uint64
	for i, m := range state.StatusLTimes {
		testutil.Want(t, what+": name", m.Name, parttest.Name(i))
		ltimes = append(ltimes, m.LTime)
	}
	testutil.WantList(t, what+": times", ltimes, want.ltimes...)
	testutil.WantList(t, what+": left members", state.LeftMembers, want.left...)
}

func TestEachInputIsCountedByItsOutcome(t *testing.T) {
	nothing := func(scene) {}
	fail := func(s scene) { s.Depart(1, false) }
	left := func(s scene) { s.leave(5, "m1", false); s.Depart(1, true) }
	returns := func(s scene) { s.Join(1, 1) }
	prune := func(s scene) { s.leave(5, "m1", true) }
	for _, tt := range []struct {
		what              string
		before, input     func(scene)
		counters, effects string
	}{
		{"failure", nothing, fail, "Failures", ""},
		{"leave", nothing, left, "Leaves", ""},
		{"forced leave", fail, func(s scene) { s.leave(5, "m1", false) }, "Forced", ""},
		{"quick return", fail, returns, "Joins Flaps", ""},
		{"slow return", func(s scene) { fail(s); s.Wait(time.Minute) }, returns, "Joins", ""},
		{"return after a leave", left, returns, "Joins", ""},
		{"second departure", fail, fail, "LeaveNotAlive", ""},
		{"unknown departure", nothing, func(s scene) { s.Depart(7, false) }, "LeaveUnknown", ""},
		{"update", nothing, func(s scene) { s.Table.OnUpdate(&swim.Info{Name: "m1"}, true) }, "Updates", ""},
		{"new versions", nothing, func(s scene) { s.Table.OnUpdate(&swim.Info{Name: "m1"}, false) }, "", ""},
		{"unknown update", nothing, func(s scene) { s.Table.OnUpdate(&swim.Info{Name: "x"}, true) }, "UpdateUnknown", ""},
		{"old leave", left, func(s scene) { s.leave(5, "m1", false) }, "LeaveStale", ""},
		{"old join", left, func(s scene) { s.join(5, "m1") }, "JoinStale", ""},
		{"own leave", nothing, func(s scene) { s.leave(5, "m0", false) }, "Refutes", ""},
		{"far intents", nothing, func(s scene) { s.leave(far, "m1", false); s.join(far, "m1") }, "LTimeRefused×2", ""},
		{"early intent", nothing, func(s scene) { s.join(5, "m7"); s.join(5, "m7"); s.Join(7, 7) }, "Joins IntentStored IntentStale IntentUsed", ""},
		{"intent expires", func(s scene) { s.join(5, "m7") }, func(s scene) { s.run(2 * time.Minute) }, "IntentExpired", ""},
		{"intent does not expire yet", func(s scene) { s.join(5, "m7") }, func(s scene) { s.run(time.Minute) }, "", ""},
		{"prune is refuted", prune, func(s scene) { s.join(6, "m1"); s.run(time.Minute) }, "PruneCancelled", ""},
		{"pruned member returns", prune, func(s scene) { returns(s); s.run(time.Minute) }, "Joins PruneCancelled", ""},
		{"prune waits", prune, func(s scene) { s.run(time.Minute) }, "PruneDeferred", ""},
		{"prune has waited", func(s scene) { prune(s); s.run(time.Minute) }, fail, "Leaves Reaps", ""},
		{"own prune", func(s scene) { s.Env.SetState(env.Leaving); s.Depart(0, true) }, func(s scene) { s.leave(5, "m0", true); s.run(2 * time.Hour) }, "", ""},
		{"listed as left again", left, func(s scene) { s.merge("m1", 5, true) }, "LeftRepeated", ""},
		{"listed as left with a far time", left, func(s scene) { s.merge("m1", far, true) }, "LTimeRefused", "log dropped"},
		{"listed with a later own intent", nothing, func(s scene) { s.merge("m0", 5, false) }, "Reasserts", ""},
		{"listed with a far own intent", nothing, func(s scene) { s.merge("m0", far, false) }, "LTimeRefused", "log dropped"},
		{"listed while leaving", func(s scene) { s.Env.SetState(env.Leaving) }, func(s scene) { s.merge("m0", 5, false) }, "", ""},
		{"own push/pull", left, func(s scene) { state, _ := s.syncer.Decode(s.encode()); s.syncer.Merge(0, state) }, "JoinStale×2 LeftRepeated", ""},
		{"push/pull of an older peer", func(s scene) { s.join(5, "m1") }, func(s scene) {
			state, _ := s.syncer.Decode(newScene(3).encode())
			s.syncer.Merge(0, state)
		}, "JoinStale×3", ""},
	} {
		s := newScene(3)
		tt.before(s)
		s.Forget()
		tt.input(s)
		testutil.Want(t, tt.what+": counters", s.Counted(), tt.counters)
		testutil.Want(t, tt.what+": effects", s.Did(), tt.effects)
	}
}

func TestFullTableEvictsTheEarliestDeparture(t *testing.T) {
	s := newScene(4, func(c *env.Settings) { c.MembersMax = 4 })
	for _, member := range []int{2, 1, 3} {
		s.Wait(time.Second)
		s.Depart(member, member == 1)
	}
	s.Forget()
	for i, want := range [][]string{
		{"m0", "m1", "m3", "m5"}, {"m0", "m3", "m5", "m6"},
		{"m0", "m5", "m6", "m7"}, {"m0", "m5", "m6", "m7"},
	} {
		s.Join(5+i, 5+i)
		var names []string
		for _, m := range s.Table.List() {
			names = append(names, m.Name)
		}
		testutil.WantList(t, "members", names, want...)
	}
	testutil.Want(t, "counters", s.Counted(), "Joins×3 Reaps×3 MembersEvicted×3 MembersFull")
}

func TestPushPullOmitsALeaveThatIsNewOrUnconfirmed(t *testing.T) {
	s := newScene(2)
	s.leave(5, "m1", false)
	s.wantAdvertised(t, "new", statuses{ltimes: []uint64{0}})
	s.Wait(2 * s.Settings.LeaveTimeMax)
	s.wantAdvertised(t, "old", statuses{ltimes: []uint64{0, 5}})
	s.Node.Absent = true
	s.wantAdvertised(t, "unconfirmed", statuses{ltimes: []uint64{0}})
	s.Depart(1, true)
	s.join(8, "m1")
	s.join(9, "m1")
	s.wantAdvertised(t, "left, with later join intents",
		statuses{ltimes: []uint64{0, 5}, left: []string{"m1"}})
	s.merge("m1", 10, true)
	s.wantAdvertised(t, "left again",
		statuses{ltimes: []uint64{0, 10}, left: []string{"m1"}})
	s.join(10, "m1")
	s.wantAdvertised(t, "join intent with the inferred time",
		statuses{ltimes: []uint64{0, 9}, left: []string{"m1"}})
}

func TestMissedReturnChangesLeftToFailed(t *testing.T) {
	for _, tt := range []struct {
		ltime  uint64
		left   bool
		status swim.Status
		want   string
	}{{8, false, swim.Dead, "failed"}, {8, false, swim.Suspect, "left"}, {8, true, swim.Dead, "left"}, {5, false, swim.Dead, "left"}} {
		s := newScene(2)
		s.leave(5, "m1", false)
		s.Depart(1, true)
		s.join(8, "m1")
		s.Forget()
		s.syncer.Correct(0, listing("m1", tt.ltime, tt.left), []swim.MemberState{{Info: &swim.Info{Name: "m1"}, Status: tt.status}})
		testutil.Want(t, fmt.Sprint(tt), s.Table.Member("m1").Status.String(), tt.want)
		testutil.Want(t, "event", s.Counted() == "Failures", tt.want == "failed")
		advertised := statuses{ltimes: []uint64{0, 5}, left: []string{"m1"}}
		if tt.want == "failed" {
			advertised = statuses{ltimes: []uint64{0, 8}}
		}
		s.wantAdvertised(t, fmt.Sprint(tt), advertised)
	}
}

func TestPruneIsRepeatedOnlyForAPeerThatMissedIt(t *testing.T) {
	wait := func(s scene) { s.Wait(30 * time.Second) }
	prune := []wire.LeaveIntent{{LTime: 7, Node: "m1", Prune: true}}
	for _, tt := range []struct {
		what   string
		before func(scene)
		ltime  uint64
		left   bool
		status swim.Status
		want   []wire.LeaveIntent
	}{
		{"failed there", wait, 5, false, swim.Dead, prune},
		{"left there with an inferred time", wait, 6, true, swim.Dead, prune},
		{"joined later", wait, 6, false, swim.Dead, nil},
		{"alive there", wait, 5, false, swim.Suspect, nil},
		{"too soon", func(scene) {}, 5, false, swim.Dead, nil},
		{"repeated by another member", func(s scene) { wait(s); s.leave(7, "m1", true) }, 5, false, swim.Dead, nil},
		{"old gossip", func(s scene) { wait(s); s.leave(5, "m1", true) }, 5, false, swim.Dead, prune},
		{"returned here", func(s scene) { wait(s); s.Join(1, 1) }, 5, false, swim.Dead, nil},
	} {
		s := newScene(2)
		s.Depart(1, false)
		s.leave(5, "m1", true)
		tt.before(s)
		s.Forget()
		members := []swim.MemberState{{Info: &swim.Info{Name: "m0"}}, {Info: &swim.Info{Name: "m1"}, Status: tt.status}}
		got := s.syncer.Correct(s.At(), listing("m1", tt.ltime, tt.left), members)
		testutil.WantList(t, tt.what, got, tt.want...)
		testutil.Want(t, tt.what+": again", len(s.syncer.Correct(s.At(), listing("m1", tt.ltime, tt.left), members)), 0)
		testutil.Want(t, tt.what+": counted", s.Counted() == "PrunesRepeated", tt.want != nil)
	}
}

func TestLeavingMembersCountAsPresent(t *testing.T) {
	s := newScene(2)
	type state struct{ present, othersAlive, othersAliveOrLeaving bool }
	current := func() state {
		return state{s.Table.IsPresent("m1"), s.Table.OthersAlive(false), s.Table.OthersAlive(true)}
	}
	s.Env.SetState(env.Leaving)
	s.leave(5, "m0", false)
	testutil.Want(t, "alive", current(),
		state{present: true, othersAlive: true, othersAliveOrLeaving: true})
	s.leave(5, "m1", false)
	testutil.Want(t, "leaving", current(), state{present: true, othersAliveOrLeaving: true})
	s.Depart(1, true)
	testutil.Want(t, "left", current(), state{})
}

func TestSumsCoverPresentAndFailedMembersSeparately(t *testing.T) {
	s := newScene(3)
	type nonZero struct{ intents, failed bool }
	sums := func() nonZero {
		intents, failed := s.Table.Sums()
		ranges := make([]uint64, 2)
		s.syncer.AddRangeSums(ranges)
		testutil.Want(t, "sum of the ranges", ranges[0]+ranges[1], intents)
		return nonZero{intents != 0, failed != 0}
	}
	testutil.Want(t, "at the start", sums(), nonZero{})
	s.join(5, "m1")
	s.join(6, "m1")
	testutil.Want(t, "with an intent", sums(), nonZero{intents: true})
	s.Depart(1, false)
	testutil.Want(t, "failed", sums(), nonZero{failed: true})
	s.run(2 * time.Hour)
	testutil.Want(t, "reaped", sums(), nonZero{})
	s.leave(7, "m2", false)
	s.Depart(2, true)
	testutil.Want(t, "left", sums(), nonZero{})
}

func TestTimesAfterTheClockAreForgottenWhenItIsSetBack(t *testing.T) {
	s := newScene(3)
	s.join(2, "m2")
	s.Table.FollowClock(far)
	s.leave(far, "m1", false)
	s.Depart(1, true)
	s.join(far+1, "m1")
	s.join(far, "m7")
	s.Table.FollowClock(5)
	s.Table.FollowClock(5)
	s.Table.ForgetLTimes()
	s.wantAdvertised(t, "statuses", statuses{ltimes: []uint64{0, 0, 2}, left: []string{"m1"}})
	testutil.Want(t, "stored intents", s.Table.Intents(), 0)
}
