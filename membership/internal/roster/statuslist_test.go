package roster

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim"
)

// One member recognizes that a state is identical to its own. The other one decodes it. Both must
// have the same result.
func TestIdenticalStateIsMergedLikeDecodedState(t *testing.T) {
	build := func() *fixture {
		m := newFixture("self")
		m.join("self", "a", "b", "c", "d", "e")
		m.table.OnJoinIntent(0, 7, "a")
		m.table.OnLeaveIntent(0, 9, "b", false)
		m.table.OnDeparture(0, "b", false, nil) // left
		m.table.OnDeparture(0, "c", false, nil) // failed
		m.table.mergeLeft(0, 4, "c")
		m.table.OnJoinIntent(0, 12, "b")
		return m
	}
	for _, change := range []struct {
		name string
		do   func(m *fixture)
	}{
		{"nothing", func(*fixture) {}},
		{"a time", func(m *fixture) { m.table.OnJoinIntent(0, 30, "d") }},
		{"a status", func(m *fixture) { m.table.OnDeparture(0, "d", false, nil); m.table.OnLeaveIntent(0, 31, "d", false) }},
		{"a departure", func(m *fixture) { m.table.remove(m.table.find("b"), true) }},
		{"the return of one who left", func(m *fixture) {
			info := swim.Info{Name: "b", Addr: netip.MustParseAddrPort("10.0.0.2:7946")}
			if err := m.table.OnJoin(0, &info); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(change.name, func(t *testing.T) {
			peer, caching, decoding := build(), build(), build()
			state := peer.encode(time.Minute)
			for _, m := range []*fixture{caching, decoding} {
				m.encode(time.Minute)
				change.do(m)
			}
			if change.name == "nothing" && caching.syncer.cachedStatuses() == nil {
				t.Fatal("the status list was not cached")
			}
			decoding.table.statuses.clear()
			for _, m := range []*fixture{caching, decoding} {
				m.merge(state)
				m.takeChanges()
			}
			if got, want := caching.statuses(), decoding.statuses(); !maps.Equal(got, want) {
				t.Errorf("statuses: got %v, want %v", got, want)
			}
			testutil.Want(t, "clock", caching.table.Time(), decoding.table.Time())
			testutil.Want(t, "counters", caching.table.env.Stats, decoding.table.env.Stats)
			if change.name == "nothing" && caching.table.env.Stats.LeftRepeated != 2 {
				t.Errorf("two members left, %d of them repeated", caching.table.env.Stats.LeftRepeated)
			}
		})
	}
}

func TestStateOfARangeHasOnlyItsMembers(t *testing.T) {
	m, names := newFixture("self"), []string{"self", "a", "b", "c", "d", "e", "f", "g"}
	m.join(names...)
	want := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return swim.RangeOf(name, 2) != 0 })
	encoded, members := m.syncer.EncodeRanges(0, wire.Clocks{}, []bool{true, false})
	state, err := newFixture("peer").syncer.Decode(encoded)
	if err != nil || members != len(want) || len(state.StatusLTimes) != len(want) || len(want) == len(names) {
		t.Errorf("got %d members, the state %+v and the error %v; want %v", members, state, err, want)
	}
}

func TestCachedStatusesFollowEveryChange(t *testing.T) {
	for name, change := range map[string]func(*Table){
		"the time of a leave": func(t *Table) { t.setLeaveLTime(t.find("a"), 3) },
		"a remembered member": func(t *Table) {
			t.memory.members.put(&remembered{member: &eventbus.Member{Name: "b"}})
		},
	} {
		m := newFixture("self")
		m.join("self", "a")
		m.table.OnJoinIntent(0, 9, "a")
		m.table.memory.assumeWatch()
		before := m.encode(0)
		change(&m.table)
		testutil.Want(t, name+" changes the push/pull", !slices.Equal(m.encode(0), before), true)
	}
}
