package membership

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/lamport"
)

func TestFarLamportTimeIsRejected(t *testing.T) {
	m := newTestCluster("self")
	m.join("self", "a")
	for _, ltime := range []uint64{math.MaxUint64, math.MaxUint64 - 1, 2 + lamport.AheadMax} {
		if relay, err := m.table.joinIntent(0, ltime, "a"); relay || !errors.Is(err, eventbus.ErrLTime) {
			t.Errorf("join at %d: relay %v, error %v, want ErrLTime", ltime, relay, err)
		}
		if relay, err := m.table.leaveIntent(0, ltime, "b", false); relay || !errors.Is(err, eventbus.ErrLTime) {
			t.Errorf("leave at %d: relay %v, error %v, want ErrLTime", ltime, relay, err)
		}
	}
	m.mergeUserState(m.now, encodePushPull(&pushPull{
		LTime: math.MaxUint64, EventLTime: math.MaxUint64, QueryLTime: 40, LeftMembers: []string{"b"},
		StatusLTimes: []statusLTime{{Name: "a", LTime: 6}, {Name: "self", LTime: math.MaxUint64}, {Name: "b", LTime: math.MaxUint64}},
	}), mergeOptions{ignoreOld: true})
	want := map[string]statusPair{"self": {"alive", 0}, "a": {"alive", 6}}
	if got := fmt.Sprint(m.statuses()); got != fmt.Sprint(want) {
		t.Errorf("members %v, want %v", got, want)
	}
	if c, e, q := m.table.clock.Time(), m.Cluster.events.user.Time(), m.queries.Time(); c != 7 || e != 1 || q != 40 {
		t.Errorf("clocks %d, %d, %d, want 7, 1, 40", c, e, q)
	}
	if got := m.Cluster.events.user.MinTime(); got != 0 {
		t.Errorf("event minimum %d, want 0", got)
	}
	if got := m.counters.LTimeRefused; got != 9 {
		t.Errorf("LTimeRefused %d, want 9", got)
	}
}

// In HashiCorp Serf, each exchange between two members increases the Lamport time of a left member,
// and their clocks.
func TestLeftMemberDoesNotDriveClocks(t *testing.T) {
	a, b := newTestCluster("a"), newTestCluster("b")
	for _, m := range []*testCluster{a, b} {
		m.join("a", "b", "x")
		m.table.leaveIntent(0, 6, "x", false)
		m.table.onDeparture(0, "x", false, nil)
	}
	exchange := func() {
		fromA, fromB := a.encodeUserState(a.now), b.encodeUserState(b.now)
		a.mergeUserState(a.now, fromB, mergeOptions{})
		b.mergeUserState(b.now, fromA, mergeOptions{})
	}
	for range 20 {
		exchange()
	}
	for _, m := range []*testCluster{a, b} {
		if got := m.table.ltime(m.table.find("x")); got != 6 {
			t.Errorf("x left at %d, want 6", got)
		}
		if got := m.table.clock.Time(); got != 7 {
			t.Errorf("clock %d, want 7", got)
		}
	}
	b.table.leaveIntent(0, 30, "x", false) // the other member must receive this time unchanged
	exchange()
	if got := a.table.ltime(a.table.find("x")); got != 30 {
		t.Errorf("x left at %d, want 30", got)
	}
	if got := a.counters.LeftRepeated; got != 20 {
		t.Errorf("LeftRepeated %d, want 20", got)
	}
}

// A force-leave may have the same time as a join intent that its sender has not received yet. In
// HashiCorp Serf the member ignores it, but remains leaving at the members that received the
// force-leave first.
func TestLeaveIntentWithEqualTimeIsRefuted(t *testing.T) {
	m := newTestCluster("self")
	m.join("self")
	m.table.joinIntent(0, 12, "self")
	for _, ltime := range []uint64{11, 12, 12, 12} {
		if relay, err := m.table.leaveIntent(0, ltime, "self", false); relay || err != nil {
			t.Errorf("leave at %d: relay %v, error %v", ltime, relay, err)
		}
	}
	if got := m.statuses()["self"]; got != (statusPair{"alive", 13}) {
		t.Errorf("self is %v, want alive since 13", got)
	}
	if m.counters.Refutes != 1 || m.counters.LeaveStale != 3 {
		t.Errorf("denied %d, stale %d, want 1 and 3", m.counters.Refutes, m.counters.LeaveStale)
	}
}

func TestNewerIntentAboutLocalMemberIsAnswered(t *testing.T) {
	m := newTestCluster("self")
	m.join("self")
	state := encodePushPull(&pushPull{LTime: 9, StatusLTimes: []statusLTime{{Name: "self", LTime: 7}}})
	for range 2 {
		m.mergeUserState(m.now, state, mergeOptions{})
	}
	if got := m.statuses()["self"]; got != (statusPair{"alive", 9}) || m.counters.Reasserts != 1 {
		t.Errorf("self is %v after %d answers, want alive since 9 after one", got, m.counters.Reasserts)
	}
}

func TestIntentIsUsedOnce(t *testing.T) {
	m := newTestCluster("self")
	m.join("self")
	m.table.leaveIntent(0, 7, "a", false)
	m.join("a")
	if got := m.statuses()["a"]; got != (statusPair{"leaving", 7}) {
		t.Errorf("a is %v, want leaving since 7", got)
	}
	m.table.onDeparture(0, "a", false, nil)
	m.table.reap(int64(48 * time.Hour))
	m.join("a")
	if got := m.statuses()["a"]; got != (statusPair{"alive", 0}) {
		t.Errorf("a, back again, is %v, want alive since 0", got)
	}
	if got := m.counters.IntentUsed; got != 1 {
		t.Errorf("IntentUsed %d, want 1", got)
	}
}

func TestIntentsOfUnknownMembersAreBounded(t *testing.T) {
	cfg := DefaultLAN()
	cfg.Swim.Name, cfg.IntentsMax = "self", 3
	m := newTestClusterOf(cfg)
	m.join("self")
	for i := range 5 {
		relay, err := m.table.joinIntent(0, uint64(i), fmt.Sprint("n", i))
		if full := i >= 3; relay == full || errors.Is(err, ErrIntentsFull) != full {
			t.Errorf("intent %d: relay %v, error %v", i, relay, err)
		}
	}
	if relay, err := m.table.joinIntent(0, 9, "n0"); !relay || err != nil {
		t.Errorf("newer intent of a remembered name: relay %v, error %v, want it stored", relay, err)
	}
	if got := m.counters.IntentFull; got != 2 {
		t.Errorf("IntentFull %d, want 2", got)
	}
	m.table.reap(int64(cfg.RecentIntentTimeout))
	if got := len(m.table.intents.byName); got != 3 {
		t.Errorf("%d intents at the timeout, want 3", got)
	}
	m.table.reap(int64(cfg.RecentIntentTimeout) + 1)
	if got := len(m.table.intents.byName); got != 0 || m.counters.IntentExpired != 3 {
		t.Errorf("%d intents after the timeout, %d expired, want 0 and 3", got, m.counters.IntentExpired)
	}
}

// In HashiCorp Serf, an alive member that refutes its prune is still removed, and remains missing
// until it fails and returns.
func TestRefutedPruneKeepsMember(t *testing.T) {
	for _, deny := range []struct {
		name string
		do   func(*testCluster)
	}{
		{"by a join intent", func(m *testCluster) { m.table.joinIntent(1, 10, "a") }},
		{"by being seen again", func(m *testCluster) { m.join("a") }},
	} {
		t.Run(deny.name, func(t *testing.T) {
			m := leavingToBePruned(t)
			deny.do(m)
			m.table.firePrunes(never-2, func(string) bool { return true })
			if got := m.statuses()["a"].word; got != "alive" {
				t.Errorf("a is %q, want alive", got)
			}
			if m.counters.PruneCancelled != 1 || m.table.prunes.nextDeadline() != never {
				t.Errorf("PruneCancelled %d, next prune at %d", m.counters.PruneCancelled, m.table.prunes.nextDeadline())
			}
		})
	}
}

func TestPruneWaitsForMemberToLeave(t *testing.T) {
	m := leavingToBePruned(t)
	wait := int64(6 * time.Second)
	if got := m.table.prunes.nextDeadline(); got != wait {
		t.Fatalf("prune at %d, want %d", got, wait)
	}
	here := true
	present := func(string) bool { return here }
	m.table.firePrunes(wait-1, present)
	m.table.firePrunes(wait, present)
	if m.table.find("a") == nil || m.counters.PruneDeferred != 1 || m.table.prunes.nextDeadline() != never {
		t.Fatalf("a member still there was pruned, or is looked at again: %+v", m.counters)
	}
	m.table.leaveIntent(wait, 40, "a", false) // another force-leave does not cancel the prune
	m.table.onDeparture(wait, "a", false, nil)
	if m.table.find("a") != nil {
		t.Error("the member was not forgotten when it had left")
	}
	m.endInputWithoutNode()
	want := []string{"member-join self=alive", "member-join a=alive", "member-leave a=left", "member-reap a=left"}
	if !slices.Equal(m.events, want) {
		t.Errorf("events %v, want %v", m.events, want)
	}
}

func TestPruneEndsWhenMemberHasLeft(t *testing.T) {
	m := leavingToBePruned(t)
	m.table.onDeparture(1, "a", false, nil)
	if m.table.find("a") == nil {
		t.Fatal("forgotten before the wait was over")
	}
	m.table.leaveIntent(2, 50, "a", true) // the member has left: removed immediately
	if m.table.find("a") != nil {
		t.Error("not forgotten although it had left")
	}
	m.join("a") // a new run
	m.table.firePrunes(never-2, func(string) bool { return false })
	if m.table.find("a") == nil {
		t.Error("the prune of the previous run removed the member of the new one")
	}
}

func TestLocalMemberIsNeverRemoved(t *testing.T) {
	m := newTestCluster("self")
	m.join("self")
	m.state = StateLeaving
	m.table.leaveIntent(0, 5, "self", true)
	m.table.onDeparture(0, "self", false, nil)
	m.table.leaveIntent(0, 6, "self", true)
	m.table.reap(never - 1)
	m.table.firePrunes(never-2, func(string) bool { return false })
	if got := m.statuses()["self"].word; got != "left" {
		t.Errorf("self is %q, want left", got)
	}
}

func TestReapIsStrictlyAfterTheTimeout(t *testing.T) {
	cfg := DefaultLAN()
	cfg.Swim.Name, cfg.ReconnectTimeout, cfg.TombstoneTimeout = "self", 10, 20
	m := newTestClusterOf(cfg)
	m.join("self", "failed", "left", "forced")
	m.table.onDeparture(100, "failed", false, nil)
	m.table.leaveIntent(100, 5, "left", false)
	m.table.onDeparture(100, "left", false, nil)
	m.table.onDeparture(100, "forced", false, nil)
	m.table.leaveIntent(115, 6, "forced", false) // still counts from when it failed
	for _, test := range []struct {
		at   int64
		want string
	}{
		{110, "[failed forced left self]"}, {111, "[forced left self]"}, {120, "[forced left self]"}, {121, "[self]"},
	} {
		m.table.reap(test.at)
		var got []string
		for _, member := range m.table.list() {
			got = append(got, member.Name)
		}
		if fmt.Sprint(got) != test.want {
			t.Errorf("at %d: %v, want %s", test.at, got, test.want)
		}
	}
	m.check(t)
}

func TestFullTableEvictsEarliestDeparture(t *testing.T) {
	cfg := DefaultLAN()
	cfg.Swim.Name, cfg.MembersMax = "self", 3
	m := newTestClusterOf(cfg)
	m.join("self", "a", "b")
	if err := m.table.onJoin(0, roleInfo("c", "")); !errors.Is(err, ErrMembersFull) {
		t.Errorf("joining a table of live members: %v, want ErrMembersFull", err)
	}
	m.table.onDeparture(2, "a", false, nil)
	m.table.onDeparture(1, "b", false, nil)
	m.join("c")
	if got := fmt.Sprint(m.statuses()); got != fmt.Sprint(map[string]statusPair{"a": {"failed", 0}, "c": {"alive", 0}, "self": {"alive", 0}}) {
		t.Errorf("members %v, want a, c and self", got)
	}
	if m.counters.MembersEvicted != 1 || m.counters.MembersFull != 1 {
		t.Errorf("evicted %d, full %d, want 1 and 1", m.counters.MembersEvicted, m.counters.MembersFull)
	}
	m.check(t)
}

func TestFlapIsCounted(t *testing.T) {
	m := newTestCluster("self")
	m.join("self", "a")
	for _, away := range []time.Duration{time.Second, time.Minute - 1, time.Minute} {
		m.table.onDeparture(0, "a", false, nil)
		if err := m.table.onJoin(int64(away), roleInfo("a", "")); err != nil {
			t.Fatal(err)
		}
	}
	if got := m.counters.Flaps; got != 2 {
		t.Errorf("Flaps %d, want 2", got)
	}
}

func TestMemberListsShareUnchangedMembers(t *testing.T) {
	m := newTestCluster("self")
	m.join("self", "b", "a")
	first := m.table.list()
	m.table.onDeparture(0, "b", false, nil)
	second := m.table.list()
	if got := first[1].Status; got != eventbus.StatusAlive {
		t.Errorf("an older list changed: b is %v", got)
	}
	if first[0] != second[0] || first[2] != second[2] || second[1].Status != eventbus.StatusFailed {
		t.Errorf("lists %v and %v differ in more than b", first, second)
	}
	if third := m.table.list(); &third[0] != &second[0] {
		t.Error("an unchanged list was copied")
	}
	m.check(t)
}

func TestIgnoredMessagesAreCounted(t *testing.T) {
	m := newTestCluster("self")
	m.join("self")
	for _, b := range [][]byte{{}, {3, 0x80}, {4, 0x80}, {5, 0x80}, {9, 0x80}, {2, 0x80}, {10, 0x80}, {255}, {0, 0x05}, {1}} {
		m.onMessage(m.now, b)
	}
	got := m.counters
	want := Counters{Joins: 1, MessageEmpty: 1, MessageUnknown: 3, MessageMalformed: 2}
	if got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
	if u, q := m.Cluster.events.user.Stats(), m.queries.Stats(); u.Received != 1 || q.Received != 1 || q.AnswerLate != 1 || q.RelayRefused != 1 {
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

// leavingToBePruned returns a testCluster that pruned the alive member a at time 0, with the
// Lamport time 9.
func leavingToBePruned(t *testing.T) *testCluster {
	t.Helper()
	cfg := DefaultLAN()
	cfg.Swim.Name = "self"
	m := newTestClusterOf(cfg)
	m.join("self", "a")
	if relay, err := m.table.leaveIntent(0, 9, "a", true); !relay || err != nil {
		t.Fatalf("leave intent: relay %v, error %v", relay, err)
	}
	return m
}

func (m *testCluster) join(names ...string) {
	for _, name := range names {
		if err := m.table.onJoin(0, roleInfo(name, "")); err != nil {
			panic(err)
		}
	}
}
