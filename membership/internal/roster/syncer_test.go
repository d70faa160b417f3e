package roster_test

import (
	"strings"
	"testing"
	"time"

	"serf/membership/internal/parttest"
	"serf/membership/internal/roster"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim"
)

// listed returns the status of each member, in the order of their names.
func (s scene) listed() string {
	var words []string
	for _, m := range s.Table.List() {
		words = append(words, m.Status.String())
	}
	return strings.Join(words, " ")
}

// listingAll returns a push/pull with the given times for m0, m1 and so on.
func listingAll(ltimes []uint64, left ...string) *roster.PushPull {
	state := &roster.PushPull{LeftMembers: left}
	for i, ltime := range ltimes {
		state.StatusLTimes = append(state.StatusLTimes, roster.StatusLTime{Name: parttest.Name(i), LTime: ltime})
	}
	return state
}

func TestPushPullTreatsEachMemberByItsHistory(t *testing.T) {
	s := newScene(7)
	s.Depart(2, false)
	s.leave(3, "m3", false)
	s.Depart(3, true)
	s.leave(4, "m4", false)
	s.leave(9, "m5", false)
	s.Depart(6, false)
	testutil.Want(t, "before", s.listed(), "alive alive failed left leaving leaving failed")
	testutil.Require(t, s.syncer.Merge(s.At(), listingAll([]uint64{0, 1, 6, 3, 5, 8, 4}, "m1", "m2", "m3")))
	testutil.Want(t, "afterwards", s.listed(), "alive leaving left left alive leaving failed")
	for i, want := range []uint64{0, 2, 7, 3, 5, 9, 4} {
		testutil.Want(t, "time of "+parttest.Name(i), s.Table.LTime(parttest.Name(i)), want)
	}
}

// All members but m0 have left here, and all but m1 have sent a join intent since. The peer lists
// m2 and m5 as alive, and m3 and m6 as left.
func TestEachMissedReturnOfAPushPullIsFound(t *testing.T) {
	s := newScene(8)
	var members []swim.MemberState
	for i := range 8 {
		if i > 0 {
			s.leave(2, parttest.Name(i), false)
			s.Depart(i, true)
		}
		if i > 1 {
			s.join(5, parttest.Name(i))
		}
		m := s.Node.Members[parttest.Name(i)]
		if i == 2 || i == 5 {
			m.Status = swim.Alive
		}
		members = append(members, m)
	}
	s.syncer.Correct(s.At(), listingAll([]uint64{0, 2, 5, 5, 5, 5, 5, 5}, "m3", "m6"), members)
	testutil.Want(t, "statuses", s.listed(), "alive left left left failed left left failed")
}

// m1 has joined again since its prune, and the prune of m3 is too recent to be repeated.
func TestEachMissedPruneOfAPushPullIsRepeated(t *testing.T) {
	s := newScene(5)
	for _, i := range []int{1, 2, 4, 3} {
		if i == 3 {
			s.Wait(time.Minute)
		}
		s.Depart(i, false)
		s.leave(uint64(10*i), parttest.Name(i), true)
	}
	testutil.WantList(t, "intents", s.syncer.Correct(s.At(), listingAll([]uint64{0, 11, 1, 1, 1}), nil),
		wire.LeaveIntent{LTime: 22, Node: "m2", Prune: true}, wire.LeaveIntent{LTime: 42, Node: "m4", Prune: true})
}

func TestRangesOfAllLaterDeparturesAreSelected(t *testing.T) {
	s := newScene(5)
	s.leave(3, "m1", false)
	s.leave(6, "m2", false)
	s.join(7, "m3")
	s.Depart(4, false)
	s.leave(8, "m4", false)
	got, want := make([]bool, 64), make([]bool, 64)
	want[swim.RangeOf("m2", 64)], want[swim.RangeOf("m4", 64)] = true, true
	s.syncer.SelectDeparted(got, 5)
	testutil.WantList(t, "ranges", got, want...)
}

func TestWholeAndPartialStatesCarryAllClocks(t *testing.T) {
	s, clocks := newScene(2), wire.Clocks{Member: 3, Event: 5, Query: 7}
	partial, _ := s.syncer.EncodeRanges(s.At(), clocks, []bool{true})
	for what, b := range map[string][]byte{"whole": s.syncer.Encode(s.At(), clocks, []byte{0xc0}), "partial": partial} {
		state, err := newScene(1).syncer.Decode(b)
		testutil.Require(t, err)
		testutil.Want(t, what, wire.Clocks{Member: state.LTime, Event: state.EventLTime, Query: state.QueryLTime}, clocks)
	}
}
