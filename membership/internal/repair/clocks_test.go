package repair_test

import (
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/membership/snapshot"
	"serf/sim/testutil"
	"serf/swim"
)

func TestFarClocksAreReported(t *testing.T) {
	const far = 1 << 40
	member := func(ltime uint64) func(*wire.Digest) { return func(d *wire.Digest) { d.Clocks.Member = ltime } }
	s := newScene(2, func(c *env.Settings) { c.Recovered, c.ApplicationState = new(snapshot.Recovered), true })
	type result struct {
		counters, effects string
		changed           bool
	}
	step := func(what string, ltime uint64, want result) {
		t.Helper()
		s.Forget()
		s.rp.Observe()
		s.ack(1, member(ltime))
		testutil.Want(t, what, result{s.Counted(), s.Did(), s.Env.Changed()}, want)
	}
	step("beyond the range", 1<<63,
		result{counters: "LTimeRefused", effects: "log dropped", changed: true})
	step("far ahead", far, result{counters: "ClocksMoved", effects: "log clock", changed: true})
	s.Table.Announce(0)
	s.rp.NoteIntent(far)
	step("far behind", 5, result{effects: "expedite 1"})
	step("far behind again", 5, result{
		counters: "ClocksMoved", effects: "record clock 0, record clock 5, log clock",
		changed: true,
	})
	d, _ := wire.DecodeDigest(s.rp.AppendDigest(nil, s.rp.AppendRequest(nil)))
	testutil.Want(t, "times afterwards: LTime", s.Table.LTime("m0"), 5)
	testutil.Want(t, "times afterwards: Intent", d.Intent, 0)
	step("ahead", 9, result{changed: true})
	step("behind", 7, result{})
}

func TestJoiningPeerDoesNotSetAClockBack(t *testing.T) {
	for joining, want := range map[bool]uint64{true: 1 << 40, false: 1} {
		s, state := newScene(2), newScene(2).rp.WithUserState(time.Time{}, &swim.State{Members: make([]swim.MemberState, 1)})
		s.Table.FollowClock(1 << 40)
		s.rp.MergeStatuses(s.Now, state.User, joining)
		s.rp.MergeStatuses(s.Now, state.User, joining)
		testutil.Want(t, "clock is near that of the peer", s.Table.Time()-want < 3, true)
	}
}

func TestLeavingMemberStaysLeavingWhenItsClockIsSetBack(t *testing.T) {
	s := newScene(2)
	s.Table.FollowClock(1 << 40)
	s.Env.SetState(env.Leaving)
	s.Table.OnLeaveIntent(0, s.Table.Time(), "m0", false)
	for range 2 {
		s.ack(1, func(d *wire.Digest) { d.Clocks.Member = 5 })
	}
	_, announced := s.Table.TakeChanges()
	testutil.Want(t, "clock", s.Table.Time(), 5)
	testutil.Want(t, "status", s.Table.Member("m0").Status, eventbus.StatusLeaving)
	testutil.Want(t, "join intents", len(announced), 0)
}

func TestRangeOfDigestsFollowsAnEventClockThatIsSetBack(t *testing.T) {
	s := newScene(2)
	s.Events.FollowClock(1 << 40)
	state := newScene(2).rp.WithUserState(s.Now, &swim.State{Members: make([]swim.MemberState, 1)})
	s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: "m1"}})
	for range 2 {
		s.rp.MergeStatuses(s.Now, state.User, false)
	}
	_, to, _ := wire.DecodeDigestRequest(s.rp.AppendRequest(nil))
	testutil.Want(t, "clock is set back, and the range with it", s.Events.Time() == 1 && to <= 1, true)
}

func TestJoiningPeerAdvancesTheClocksThatItDoesNotSetBack(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	s.Table.FollowClock(1 << 40)
	peer.ack(1, func(d *wire.Digest) { d.Clocks.Event, d.Clocks.Query = 20, 30 })
	s.rp.MergeStatuses(s.Now, peer.rp.WithUserState(s.Now, &swim.State{Members: make([]swim.MemberState, 1)}).User, true)
	testutil.Want(t, "clocks", s.rp.Clocks(), wire.Clocks{Member: 1 << 40, Event: 20, Query: 30})
}
