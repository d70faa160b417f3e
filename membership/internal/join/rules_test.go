package join_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/membership/internal/delivery"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/join"
	"serf/membership/internal/parttest"
	"serf/membership/internal/wire"
	"serf/membership/snapshot"
	"serf/sim/testutil"
	"serf/swim"
)

var errRefused = errors.New("refused")

type scene struct {
	*parttest.Parts
	js *join.Joiner
}

func withState(s *env.Settings) { s.ApplicationState = true }

func newScene(members int, changes ...func(*env.Settings)) scene {
	p := parttest.New(members, changes...)
	js := join.New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Events)
	return scene{p, &js}
}

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		s.js.Fire(s.Now)
		s.js.FireStateSync(s.Now)
		s.js.Finish(s.Now)
		return s.js.Deadline()
	})
}

// start starts the command 7 for the members from first to last.
func (s scene) start(first, last int, ignoreOld bool) {
	var targets []snapshot.JoinTarget
	for i := first; i <= last; i++ {
		targets = append(targets, parttest.Target(i))
	}
	s.js.Start(s.Now, 7, targets, ignoreOld)
}

func (s scene) end(x swim.Exchange, err error) {
	s.js.OnExchange(s.Now, &swim.Event{Exchange: x, Err: err})
	s.run(0)
}

func (s scene) searching() bool {
	return effect.HasApplicationState(s.js.WithStateRequest(&swim.State{User: []byte("\x02\x86")}))
}

func TestDialsGrowEachSecondUpToALimit(t *testing.T) {
	s := newScene(1)
	s.start(1, 30, false)
	s.run(time.Minute)
	times := s.Times("join")
	testutil.Want(t, "dials", fmt.Sprint(len(times), slices.Compact(times)), "16 [0s 1s 2s 3s 4s 5s 6s 7s]")
	s.Did()
	s.end(2, errRefused)
	testutil.Want(t, "after a failure", s.Did(), "join m17")
	s.end(4, nil)
	s.js.Stop()
	testutil.Want(t, "at the stop", fmt.Sprint(s.Did(), s.Done.Joined, s.js.Running(), s.js.IsDialing()), "join m18, done 7: membership: shut down1 0 false")
}

func TestEachJoinKeepsItsOwnPace(t *testing.T) {
	s := newScene(1)
	s.start(1, 3, false)
	s.run(300 * time.Millisecond)
	s.start(11, 13, false)
	s.run(time.Minute)
	testutil.Want(t, "third dials", fmt.Sprint(s.Times("join m3"), s.Times("join m13")), "[1s] [1.3s]")
}

func TestOnlyASuccessfulJoinAnnouncesTheMember(t *testing.T) {
	for _, tt := range []struct {
		targets        int
		dial, exchange error
		state          env.State
		want           string // result, failures and announcements
	}{
		{1, nil, nil, env.Alive, "<nil> 0 1"},
		{1, nil, nil, env.Leaving, "<nil> 0 0"},
		{0, nil, nil, env.Alive, "<nil> 0 0"},
		{1, nil, errRefused, env.Alive, "membership: no address responded 1 0"},
		{3, errRefused, nil, env.Alive, "membership: no address responded 3 0"},
	} {
		s := newScene(1)
		s.Node.Err = tt.dial
		s.start(1, tt.targets, false)
		s.Env.SetState(tt.state)
		s.end(2, tt.exchange)
		_, announced := s.Table.TakeChanges()
		testutil.Want(t, "results", len(s.Times("done 7")), 1)
		testutil.Want(t, fmt.Sprint(tt), fmt.Sprint(s.Done.Err, len(s.Done.Failures), len(announced)), tt.want)
	}
}

func TestJoinEndsWithItsLastTarget(t *testing.T) {
	s := newScene(1)
	s.start(1, 2, false)
	s.end(2, errRefused)
	testutil.Want(t, "results after the first target", len(s.Times("done 7")), 0)
	s.end(4, nil)
	testutil.Want(t, "result", fmt.Sprint(s.Done.Err, s.Done.Joined, len(s.Done.Failures)), "<nil> 1 1")
}

func TestJoinWaitsForTargetsThatWereNotDialledYet(t *testing.T) {
	s := newScene(1)
	s.start(1, 3, false)
	for _, x := range []swim.Exchange{2, 4} {
		s.js.OnExchange(s.Now, &swim.Event{Exchange: x, Err: errRefused})
		s.js.Finish(s.Now)
	}
	s.run(0)
	testutil.Want(t, "effects", s.Did(), "join m1, join m2, join m3")
}

// The first Join that succeeds is the one that Config.IgnoreMissed announces.
func TestLaterJoinAlsoIgnoresEventsSinceTheStart(t *testing.T) {
	for first, want := range map[error]int{errRefused: 1, nil: 0} {
		s := newScene(2, func(c *env.Settings) { c.IgnoreMissed = true })
		s.Env.MarkSynced()
		s.start(1, 1, true)
		s.end(2, first)
		s.Wait(time.Minute)
		slots := []*wire.EventSlot{{LTime: 1, Events: []wire.SlotEvent{{Name: "a", Age: 30_000}}}}
		s.Events.Merge(s.Now, slots, 2, delivery.MergeOptions{IgnoreOld: true})
		testutil.Want(t, fmt.Sprint("deliveries after the result ", first), len(s.Times("user a")), want)
	}
}

func TestOldEventsAreIgnoredOnlyInANewCluster(t *testing.T) {
	joining := &swim.State{Join: true}
	s := newScene(2)
	s.start(1, 2, true)
	testutil.Want(t, "known member before the first push/pull", s.js.OptionsOf(2, joining), delivery.MergeOptions{IgnoreOld: true})
	s.Env.MarkSynced()
	testutil.Want(t, "known member", s.js.OptionsOf(2, joining), delivery.MergeOptions{})
	testutil.Want(t, "new member", s.js.OptionsOf(4, joining), delivery.MergeOptions{IgnoreOld: true})
	testutil.Want(t, "inspection", s.js.OptionsOf(4, new(swim.State)), delivery.MergeOptions{})
	testutil.Want(t, "join of a peer", s.js.OptionsOf(5, joining), delivery.MergeOptions{Joining: true})
	testutil.Want(t, "push/pull of a peer", s.js.OptionsOf(5, new(swim.State)), delivery.MergeOptions{})
	s = newScene(1)
	s.start(1, 1, false)
	testutil.Want(t, "with replay", s.js.OptionsOf(2, joining), delivery.MergeOptions{Replay: true})
}

func TestTargetBelongsToTheClusterThatItsStateShows(t *testing.T) {
	at := func(member, host int, status swim.Status) swim.MemberState {
		return swim.MemberState{Info: &swim.Info{Name: parttest.Name(member), Addr: parttest.Addr(host)}, Status: status}
	}
	type members = []swim.MemberState
	// The target is the host 9. m1 is alive here, and m2 has failed.
	for _, tt := range []struct {
		what           string
		earlier, state members // of another push/pull, and of the target
		own            bool
	}{
		{"alias", nil, members{at(6, 6, swim.Alive), at(1, 1, swim.Suspect), at(7, 7, swim.Alive)}, true},
		{"advertised address", nil, members{at(1, 1, swim.Alive), at(9, 9, swim.Alive)}, false},
		{"only this member", nil, members{at(0, 0, swim.Alive)}, false},
		{"same name", nil, members{at(1, 8, swim.Alive)}, false},
		{"dead there", nil, members{at(1, 1, swim.Dead)}, false},
		{"dead here", nil, members{at(2, 2, swim.Alive)}, false},
		{"listed by another peer", members{at(9, 9, swim.Suspect)}, nil, true},
		{"listed as dead", members{at(9, 9, swim.Dead)}, nil, true},
		{"not listed", members{at(8, 8, swim.Alive)}, nil, false},
	} {
		s := newScene(3)
		s.Depart(2, false)
		s.Env.MarkSynced()
		s.start(9, 9, true)
		s.js.OnMerged(tt.earlier)
		s.js.OnMerged(nil)
		testutil.Want(t, tt.what+": old events are ignored", s.js.OptionsOf(2, &swim.State{Join: true, Members: tt.state}).IgnoreOld, !tt.own)
		s.end(2, nil)
		testutil.Want(t, "is dialing afterwards", s.js.IsDialing(), false)
	}
}

func TestSearchAsksEachAliveMemberOnce(t *testing.T) {
	s := newScene(6, withState)
	s.Depart(5, false)
	s.js.DeliverState(s.Now, 1, &effect.ApplicationState{From: "m3"})
	s.start(1, 1, false)
	s.end(2, nil)
	testutil.Want(t, "requests ask for the state", s.searching(), true)
	testutil.Want(t, "joins ask for the state", effect.HasApplicationState(s.js.WithStateRequest(&swim.State{Join: true, User: []byte("\x02\x86")})), false)
	s.run(2 * time.Second)
	testutil.Want(t, "push/pulls and result", fmt.Sprint(s.Times("push/pull"), s.Times("done")), "[250ms 500ms 750ms 1s] [1.25s]")
	asked := strings.Split(s.Did(), ", ")[1:5]
	slices.Sort(asked[1:])
	testutil.Want(t, "members", strings.Join(asked, ", "), "push/pull m3, push/pull m1, push/pull m2, push/pull m4")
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
	testutil.Want(t, "push/pulls", fmt.Sprint(s.Times("push/pull")), "[250ms]")
}

func TestSearchInALargeClusterIsSlowerAndBounded(t *testing.T) {
	s := newScene(270, withState)
	s.start(1, 1, false)
	s.end(2, nil)
	s.run(time.Hour)
	times := s.Times("push/pull")
	testutil.Want(t, "push/pulls, their interval and the result", fmt.Sprint(len(times), times[1]-times[0], s.Times("done")), "256 500ms [10.25s]")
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
		want  string // done, searching, and the command that has dialled
	}{
		{"state of the target", 2, "s", "true false 7"},
		{"empty state of the target", 2, "", "true true 0"},
		{"state of another member", 9, "s", "true false 0"},
		{"empty state of another member", 9, "", "false true 0"},
	} {
		s := newScene(3, withState)
		s.start(1, 1, false)
		s.js.DeliverState(s.Now, tt.x, &effect.ApplicationState{From: "m1", State: []byte(tt.state)})
		s.js.DeliverState(s.Now, 11, &effect.ApplicationState{From: "m2"})
		s.end(2, nil)
		testutil.Want(t, tt.what, fmt.Sprint(len(s.Times("done")) == 1, s.searching(), s.State.Dialer), tt.want)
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
	testutil.Want(t, "push/pulls", fmt.Sprint(s.Times("push/pull m1"), s.Times("push/pull m2"), len(s.Times("push/pull"))), "[1m7.5s 2m22.5s] [1m45s] 3")

	s = newScene(4, withState, func(c *env.Settings) { c.PushPullInterval = 0 })
	deliver(effect.ApplicationState{From: "m1"})
	testutil.Want(t, "deadline without push/pulls", s.js.Deadline(), env.Never)
}
