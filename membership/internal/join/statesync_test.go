package join_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/snapshot"
	"serf/sim/testutil"
	"serf/swim"
)

func withState(s *env.Settings) { s.ApplicationState = true }

func (s scene) searching() bool {
	return effect.StateRequest(s.js.WithStateRequest(&swim.State{User: []byte("\x02\x86")})) != nil
}

func TestSearchAsksEachAliveMemberOnce(t *testing.T) {
	s := newScene(6, withState)
	s.Depart(5, false)
	s.js.DeliverState(s.Now, 1, &effect.ApplicationState{From: "m3"})
	s.start(1, 1, false)
	s.end(2, nil)
	testutil.Want(t, "requests ask for the state", s.searching(), true)
	testutil.Want(t, "joins ask for the state", effect.StateRequest(s.js.WithStateRequest(&swim.State{Join: true, User: []byte("\x02\x86")})) != nil, false)
	s.run(2 * time.Second)
	testutil.WantList(t, "push/pulls", s.Times("push/pull"), 250*time.Millisecond, 500*time.Millisecond, 750*time.Millisecond, time.Second)
	testutil.WantList(t, "result", s.Times("done"), 1250*time.Millisecond)
	asked := strings.Split(s.Did(), ", ")[1:5]
	slices.Sort(asked[1:])
	testutil.WantList(t, "members", asked,
		"push/pull m3", "push/pull m1", "push/pull m2", "push/pull m4")
	_, announced := s.Table.TakeChanges()
	testutil.Want(t, "announcements", len(announced), 1)
	testutil.Want(t, "requests afterwards", s.searching(), false)
}

func TestFurtherJoinDoesNotDelayTheSearch(t *testing.T) {
	s := newScene(3, withState)
	for _, x := range []swim.Exchange{2, 4} {
		s.start(1, 1, false)
		s.end(x, nil)
		s.run(200 * time.Millisecond)
	}
	testutil.WantList(t, "push/pulls", s.Times("push/pull"), 250*time.Millisecond)
}

func TestSearchInALargeClusterIsSlowerAndBounded(t *testing.T) {
	s := newScene(270, withState)
	s.start(1, 1, false)
	s.end(2, nil)
	s.run(time.Hour)
	times := s.Times("push/pull")
	testutil.Want(t, "push/pulls", len(times), 256)
	testutil.Want(t, "interval", times[1]-times[0], 500*time.Millisecond)
	testutil.WantList(t, "result", s.Times("done"), 10250*time.Millisecond)
}

func TestSearchEndsWithAStateOrThreeEmptyOnes(t *testing.T) {
	const dialled, accepted = 8, 9
	for _, tt := range []struct {
		what      string
		x         swim.Exchange
		state     effect.ApplicationState
		ends      int // after how many
		delivered bool
	}{
		{"state", accepted, effect.ApplicationState{State: []byte("s")}, 1, true},
		{"known state", dialled, effect.ApplicationState{Sum: 1}, 1, false},
		{"omitted state", accepted, effect.ApplicationState{Sum: 1}, 0, false},
		{"error", dialled, effect.ApplicationState{Error: "e"}, 0, true},
		{"error in a request", accepted, effect.ApplicationState{Error: "e"}, 0, false},
		{"empty", dialled, effect.ApplicationState{}, 3, false},
		{"empty request", accepted, effect.ApplicationState{}, 0, false},
	} {
		s := newScene(3, withState)
		s.js.SearchState(s.Now)
		for i := 1; i <= 4; i++ {
			state := tt.state
			state.From = "m1"
			s.js.DeliverState(s.Now, tt.x, &state)
			testutil.Want(t, fmt.Sprint(tt.what, ": searching after ", i), s.searching(), tt.ends == 0 || i < tt.ends)
			testutil.Want(t, tt.what+": delivered", s.Did() == "state of m1", tt.delivered)
			if s.searching() {
				s.js.SearchState(s.Now) // a further join changes nothing
			}
		}
		testutil.Want(t, tt.what+": next push/pull is soon", s.js.Deadline() == int64(time.Second/4), tt.ends == 0)
	}
}

func TestJoinWaitsOnlyIfItsTargetsShareNoState(t *testing.T) {
	for _, tt := range []struct {
		what  string
		x     swim.Exchange
		state string

		done, searching bool
		dialer          effect.Token // the command that has dialled
	}{
		{what: "state of the target", x: 2, state: "s", done: true, dialer: 7},
		{what: "empty state of the target", x: 2, done: true, searching: true},
		{what: "state of another member", x: 9, state: "s", done: true},
		{what: "empty state of another member", x: 9, searching: true},
	} {
		s := newScene(3, withState)
		s.start(1, 1, false)
		s.js.DeliverState(s.Now, tt.x, &effect.ApplicationState{From: "m1", State: []byte(tt.state)})
		s.js.DeliverState(s.Now, 11, &effect.ApplicationState{From: "m2"})
		s.end(2, nil)
		testutil.Want(t, tt.what+": done", len(s.Times("done")) == 1, tt.done)
		testutil.Want(t, tt.what+": searching", s.searching(), tt.searching)
		testutil.Want(t, tt.what+": dialer", s.State.Dialer, tt.dialer)
		testutil.Want(t, tt.what+": joins", len(s.State.Joins), len(tt.state))
	}

	s := newScene(2, withState)
	s.Node.Open = true
	s.start(1, 1, false)
	s.end(2, nil)
	s.run(time.Second)
	testutil.Want(t, "while a push/pull is open", s.Did(), "join m1, push/pull m1")
	s.js.DeliverState(s.Now, 4, &effect.ApplicationState{From: "m1", State: []byte("s")})
	s.run(0)
	testutil.Want(t, "after its state", s.Did(), "state of m1, done 7")
}

func TestSourcesAreContactedInTurnUnlessAStateArrives(t *testing.T) {
	s := newScene(4, withState)
	deliver := func(state effect.ApplicationState) { s.js.DeliverState(s.Now, 9, &state) }
	deliver(effect.ApplicationState{From: "unknown"})
	testutil.Want(t, "deadline without a source", s.js.Deadline(), env.Never)
	for _, from := range []string{"m2", "m1", "m2"} {
		s.run(10 * time.Second)
		deliver(effect.ApplicationState{From: from, State: []byte("s")})
	}
	s.run(10 * time.Second)
	deliver(effect.ApplicationState{From: "m2", Sum: 1})
	s.run(120 * time.Second)
	testutil.WantList(t, "push/pull m1", s.Times("push/pull m1"), 67500*time.Millisecond, 142500*time.Millisecond)
	testutil.WantList(t, "push/pull m2", s.Times("push/pull m2"), 105*time.Second)
	testutil.Want(t, "push/pulls", len(s.Times("push/pull")), 3)

	s = newScene(4, withState, func(c *env.Settings) { c.PushPullInterval = 0 })
	deliver(effect.ApplicationState{From: "m1"})
	testutil.Want(t, "deadline without push/pulls", s.js.Deadline(), env.Never)
}

func TestEachSearchCountsItsOwnEmptyStates(t *testing.T) {
	s := newScene(3, withState)
	for range 2 {
		s.js.SearchState(s.Now)
		for i := range 3 {
			testutil.Want(t, fmt.Sprint("searching after ", i, " empty states"), s.searching(), true)
			s.js.DeliverState(s.Now, 8, &effect.ApplicationState{From: "m1"})
		}
		testutil.Want(t, "searching at the end", s.searching(), false)
	}
}

func TestStateNamesAllJoinsAndTheOneThatHasDialled(t *testing.T) {
	s := newScene(1, withState)
	s.start(1, 1, false)
	s.js.Start(s.Now, 8, []snapshot.JoinTarget{parttest.Target(2), parttest.Target(3)}, false)
	s.js.DeliverState(s.Now, 6, &effect.ApplicationState{From: "m3", State: []byte("s")})
	s.Did()
	testutil.WantList(t, "joins", s.State.Joins, 7, 8)
	testutil.Want(t, "dialer", s.State.Dialer, 8)
	testutil.Want(t, "target", s.State.Target, parttest.Target(3))
	s.js.Stop()
	testutil.Want(t, "results", s.Did(), "done 7: membership: shut down, done 8: membership: shut down")
}
