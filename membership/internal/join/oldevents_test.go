package join_test

import (
	"fmt"
	"testing"
	"time"

	"serf/membership/internal/delivery"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim"
)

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

func TestPushPullDecidesAboutEachTargetThatItLists(t *testing.T) {
	s := newScene(1, func(c *env.Settings) { c.JoinDialsMax = 3 })
	s.Env.MarkSynced()
	s.start(1, 3, true)
	s.js.OnMerged([]swim.MemberState{{Info: &swim.Info{Addr: parttest.Addr(3)}}, {Info: &swim.Info{Addr: parttest.Addr(1)}}})
	for x, want := range map[swim.Exchange]bool{2: false, 4: true, 6: false} {
		testutil.Want(t, fmt.Sprint("old events of target ", x/2, " are ignored"), s.js.OptionsOf(x, &swim.State{Join: true}).IgnoreOld, want)
	}
}
