package membership

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/roster"
	"serf/membership/lamport"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

func TestFarLamportTimeIsRejected(t *testing.T) {
	m := newTestCluster("self")
	m.join("self", "a")
	for _, ltime := range []uint64{math.MaxUint64, math.MaxUint64 - 1, 2 + lamport.AheadMax} {
		if relay, err := m.table.OnJoinIntent(0, ltime, "a"); relay || !errors.Is(err, eventbus.ErrLTime) {
			t.Errorf("join at %d: relay %v, error %v, want ErrLTime", ltime, relay, err)
		}
		if relay, err := m.table.OnLeaveIntent(0, ltime, "b", false); relay || !errors.Is(err, eventbus.ErrLTime) {
			t.Errorf("leave at %d: relay %v, error %v, want ErrLTime", ltime, relay, err)
		}
	}
	m.mergeUserState(m.now, encodePushPull(&roster.PushPull{
		LTime: math.MaxUint64, EventLTime: math.MaxUint64, QueryLTime: 40, LeftMembers: []string{"b"},
		StatusLTimes: []roster.StatusLTime{{Name: "a", LTime: 6}, {Name: "self", LTime: math.MaxUint64}, {Name: "b", LTime: math.MaxUint64}},
	}), delivery.MergeOptions{IgnoreOld: true})
	want := map[string]membertest.Status{"self": {Word: "alive", LTime: 0}, "a": {Word: "alive", LTime: 6}}
	if got := fmt.Sprint(membertest.Statuses(&m.table)); got != fmt.Sprint(want) {
		t.Errorf("members %v, want %v", got, want)
	}
	if c, e, q := m.table.Time(), m.Cluster.events.Time(), m.queries.Time(); c != 7 || e != 1 || q != 40 {
		t.Errorf("clocks %d, %d, %d, want 7, 1, 40", c, e, q)
	}
	if got := m.Cluster.events.MinTime(); got != 0 {
		t.Errorf("event minimum %d, want 0", got)
	}
	if got := m.Stats().LTimeRefused; got != 9 {
		t.Errorf("LTimeRefused %d, want 9", got)
	}
}

func TestIgnoredMessagesAreCounted(t *testing.T) {
	m := newTestCluster("self")
	m.join("self")
	for _, b := range [][]byte{{}, {3, 0x80}, {4, 0x80}, {5, 0x80}, {9, 0x80}, {2, 0x80}, {10, 0x80}, {255}, {0, 0x05}, {1}} {
		m.onMessage(m.now, b)
	}
	got := m.Stats().Counters
	want := Counters{Joins: 1, MessageEmpty: 1, MessageUnknown: 3, MessageMalformed: 2}
	if got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
	if u, q := m.Stats().Events, m.Stats().Queries; u.Received != 1 || q.Received != 1 || q.AnswerLate != 1 || q.RelayRefused != 1 {
		t.Errorf("counted user events %+v, queries %+v", u, q)
	}
	notices := 0
	for e := m.NextEffect(); e != nil; e = m.NextEffect() {
		if e.Kind == EffectNotice && e.Notice.Kind == NoticeDropped {
			notices++
		}
	}
	if notices != 6 {
		t.Errorf("%d notices, want 6", notices)
	}
}

func TestMalformedRequestClosesItsStream(t *testing.T) {
	w := newWorld(t, 1, 1)
	h, x := w.hosts[0], swim.Accepted(1)
	if err := h.HandleStream(w.now, x, newAddr(2), swim.AppendUserStream(nil, []byte{byte(eventbus.TypeFetch)})); err != nil {
		t.Fatal(err)
	}
	for e := h.NextEffect(); e != nil; e = h.NextEffect() {
		if e.Kind == EffectSwim && e.Wire.Kind == swim.EffectClose && e.Wire.Exchange == x {
			return
		}
	}
	t.Error("the stream stays open")
}

func TestMemberIsReapedWithoutCoordinates(t *testing.T) {
	cfg := DefaultLAN()
	cfg.Swim.Name, cfg.DisableCoordinates = "self", true
	m := newTestClusterOf(cfg)
	m.join("self", "a")
	m.table.OnDeparture(0, "a", true, nil)
	m.table.OnLeaveIntent(0, 5, "a", true)
	m.endInputWithoutNode()
	if got, want := m.events[len(m.events)-1], "member-reap a=left"; got != want {
		t.Errorf("last event %q, want %q", got, want)
	}
}

func (m *testCluster) join(names ...string) {
	for _, name := range names {
		if err := m.table.OnJoin(0, roleInfo(name, "")); err != nil {
			panic(err)
		}
	}
}

// The state has the same members, but the clock of the peer is far behind.
func TestIdenticalStateSetsClockBack(t *testing.T) {
	peer, m := newTestCluster("self"), newTestCluster("self")
	for _, m := range []*testCluster{peer, m} {
		m.join("self", "a")
	}
	m.table.RestoreClock(1 << 40)
	state := peer.encodeUserState(peer.now)
	m.encodeUserState(m.now)
	for range 2 { // the clock follows the second peer that is behind
		m.mergeUserState(m.now, state, delivery.MergeOptions{})
	}
	if got, want := m.table.Time(), peer.table.Time(); got < want || got > want+1 {
		t.Errorf("clock %d, want about %d", got, want)
	}
}
