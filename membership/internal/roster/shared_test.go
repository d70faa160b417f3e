package roster

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
	"serf/swim"
	"serf/swim/paged"
)

func TestSharedMembersAreBounded(t *testing.T) {
	s := NewShared()
	most := 0
	for range sharedMembersMax + 10 {
		s.addMember(new(swim.Info), new(eventbus.Member))
		most = max(most, len(s.members))
	}
	if most != sharedMembersMax || len(s.members) != 10 {
		t.Errorf("%d members were kept, %d are, want %d and 10", most, len(s.members), sharedMembersMax)
	}
}

// Two tables with the same member share one Member, unless its status differs.
func TestMembersAreShared(t *testing.T) {
	s := NewShared()
	a, b := New(new(env.Settings), new(env.Env), s), New(new(env.Settings), new(env.Env), s)
	info := &swim.Info{Name: "n1"}
	if a.member(info, 1) != b.member(info, 1) {
		t.Error("the two tables have different Members")
	}
	if a.member(info, 1) == b.member(info, 2) {
		t.Error("a Member with another status is the same")
	}
}

func TestSharedListsOfStatusesAreBounded(t *testing.T) {
	s := NewShared()
	share := func(i int) *statusList {
		shared, _ := s.shareStatuses(&statusList{encoded: fmt.Append(nil, i)})
		return shared
	}
	var kept []*statusList
	for i := range sharedMax + 1 {
		kept = append(kept, share(i))
	}
	for i := len(kept) - 1; i > 0; i-- {
		if share(i) != kept[i] {
			t.Errorf("list %d is not shared", i)
		}
	}
	if share(0) == kept[0] {
		t.Errorf("%d lists are kept, want %d", sharedMax+1, sharedMax)
	}
}

// newSharedFixture returns a fixture without members. s may be nil.
func newSharedFixture(local string, s *Shared) *fixture {
	m, cfg := newFixture(local), testConfig
	m.table = New(&cfg, &m.env, s)
	return m
}

func TestPopulationDoesNotChangeTheLocalMember(t *testing.T) {
	listed := swim.Info{Name: "self", Addr: membertest.Addr(1)}
	for what, tt := range map[string]struct {
		local swim.Info
		ltime uint64
	}{
		"address":      {swim.Info{Name: "self", Addr: membertest.Addr(2)}, 0},
		"versions":     {swim.Info{Name: "self", Addr: listed.Addr, Versions: swim.Versions{1, 5, 2}}, 0},
		"Lamport time": {listed, 7},
	} {
		s := NewShared()
		s.Populate([]swim.Info{listed, {Name: "x"}})
		m := newSharedFixture("self", s)
		m.table.OnJoin(0, &tt.local)
		m.table.OnJoinIntent(0, tt.ltime, "self")
		before, ltime := *m.table.Member("self"), m.table.LTime("self")
		before.Tags = maps.Clone(before.Tags)
		m.table.Populate()
		if got := *m.table.Member("self"); !reflect.DeepEqual(got, before) {
			t.Errorf("with another %s: got %+v, want %+v", what, got, before)
		}
		testutil.Want(t, "time with another "+what, m.table.LTime("self"), ltime)
		testutil.Want(t, "members", m.table.Len(), 2)
	}
}

func TestMemberOfAnotherTableIsUnknown(t *testing.T) {
	s := NewShared()
	a, b := newSharedFixture("a", s), newSharedFixture("b", s)
	a.join("a", "failed")
	a.table.OnDeparture(0, "failed", false, nil)
	b.join("b")
	_, _, _, known := a.table.Probed(0, "b")
	testutil.Want(t, "known", known, false)
}

// Both members list x with the time 15, but one has only inferred that time from a leave.
func TestEqualStatusesConfirmAnInferredTime(t *testing.T) {
	for _, s := range []*Shared{nil, NewShared()} {
		m, peer := newSharedFixture("a", s), newSharedFixture("b", s)
		m.join("a", "b", "x")
		m.merge(encodePushPull(&PushPull{LTime: 15, LeftMembers: []string{"x"}, StatusLTimes: []StatusLTime{{Name: "x", LTime: 14}}}))
		m.join("x")
		peer.join("a", "b", "x")
		peer.table.OnJoinIntent(0, 15, "x")
		state := peer.encode(time.Hour)
		m.encode(time.Hour)
		m.merge(state)
		relay, _ := m.table.OnJoinIntent(0, 15, "x")
		testutil.Want(t, fmt.Sprint("the join intent is news, shared ", s != nil), relay, false)
	}
}

// populatedFixtures returns the tables of the first members of a population that fills three pages.
func populatedFixtures(tables int) (list []*fixture) {
	var members []swim.Info
	for i := range 3 * paged.PageLen {
		members = append(members, swim.Info{Name: fmt.Sprintf("n%02d", i)})
	}
	s := NewShared()
	s.Populate(members)
	_, population := s.Detector()
	for _, local := range population.Members()[:tables] {
		m := newSharedFixture(local.Info.Name, s)
		m.table.OnJoin(0, local.Info)
		m.table.Populate()
		list = append(list, m)
	}
	return list
}

func TestEqualTablesShareAListAfterDifferentHistories(t *testing.T) {
	tables := populatedFixtures(3)
	a, b, other := &tables[0].table, &tables[1].table, &tables[2].table
	a.OnDeparture(1, "n40", false, nil)
	before := a.List()
	a.OnDeparture(1, "n90", true, nil)
	b.OnLeaveIntent(1, 5, "n90", false)
	b.OnDeparture(1, "n90", false, nil)
	b.OnDeparture(1, "n40", false, nil)
	other.OnDeparture(1, "n41", false, nil)
	other.OnDeparture(1, "n90", true, nil)
	testutil.Want(t, "equal tables have one list", &a.List()[0] == &b.List()[0], true)
	testutil.Want(t, "n90 in the earlier list", before[90].Status, eventbus.StatusAlive)
	for _, m := range tables {
		testutil.WantList(t, "list of "+m.table.local, m.table.List(), slices.Collect(m.table.All)...)
	}
}

func TestNameOfThePopulationOutlastsItsRemoval(t *testing.T) {
	tables := populatedFixtures(3)
	for _, m := range tables[:2] {
		m.table.OnDeparture(1, "n40", false, nil)
		m.table.reap(2 + int64(testConfig.ReconnectTimeout))
		testutil.Want(t, "n40 is known after the reap", m.table.Member("n40") != nil, false)
	}
	testutil.Want(t, "n40 is known in the other table", tables[2].table.Member("n40") != nil, true)
}
