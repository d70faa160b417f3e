package roster

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil/membertest"
)

// In HashiCorp Serf, each exchange between two members increases the Lamport time of a left member,
// and their clocks.
func TestLeftMemberDoesNotDriveClocks(t *testing.T) {
	a, b := newFixture("a"), newFixture("b")
	for _, m := range []*fixture{a, b} {
		m.join("a", "b", "x")
		m.table.OnLeaveIntent(0, 6, "x", false)
		m.table.OnDeparture(0, "x", false, nil)
	}
	exchange := func() {
		fromA, fromB := a.encode(0), b.encode(0)
		a.merge(fromB)
		b.merge(fromA)
	}
	for range 20 {
		exchange()
	}
	for _, m := range []*fixture{a, b} {
		if got := m.table.LTime("x"); got != 6 {
			t.Errorf("x left at %d, want 6", got)
		}
		if got := m.table.Time(); got != 7 {
			t.Errorf("clock %d, want 7", got)
		}
	}
	b.table.OnLeaveIntent(0, 30, "x", false) // the other member must receive this time unchanged
	exchange()
	if got := a.table.LTime("x"); got != 30 {
		t.Errorf("x left at %d, want 30", got)
	}
	if got := a.table.env.Stats.LeftRepeated; got != 20 {
		t.Errorf("LeftRepeated %d, want 20", got)
	}
}

// A force-leave may have the same time as a join intent that its sender has not received yet. In
// HashiCorp Serf the member ignores it, but remains leaving at the members that received the
// force-leave first.
func TestLeaveIntentWithEqualTimeIsRefuted(t *testing.T) {
	m := newFixture("self")
	m.join("self")
	m.table.OnJoinIntent(0, 12, "self")
	for _, ltime := range []uint64{11, 12, 12, 12} {
		if relay, err := m.table.OnLeaveIntent(0, ltime, "self", false); relay || err != nil {
			t.Errorf("leave at %d: relay %v, error %v", ltime, relay, err)
		}
	}
	if got := m.statuses()["self"]; got != (membertest.Status{Word: "alive", LTime: 13}) {
		t.Errorf("self is %v, want alive since 13", got)
	}
	if m.table.env.Stats.Refutes != 1 || m.table.env.Stats.LeaveStale != 3 {
		t.Errorf("denied %d, stale %d, want 1 and 3", m.table.env.Stats.Refutes, m.table.env.Stats.LeaveStale)
	}
}

func TestNewerIntentAboutLocalMemberIsAnswered(t *testing.T) {
	m := newFixture("self")
	m.join("self")
	state := encodePushPull(&PushPull{LTime: 9, StatusLTimes: []StatusLTime{{Name: "self", LTime: 7}}})
	for range 2 {
		m.merge(state)
	}
	if got := m.statuses()["self"]; got != (membertest.Status{Word: "alive", LTime: 9}) || m.table.env.Stats.Reasserts != 1 {
		t.Errorf("self is %v after %d answers, want alive since 9 after one", got, m.table.env.Stats.Reasserts)
	}
}

func TestIntentIsUsedOnce(t *testing.T) {
	m := newFixture("self")
	m.join("self")
	m.table.OnLeaveIntent(0, 7, "a", false)
	m.join("a")
	if got := m.statuses()["a"]; got != (membertest.Status{Word: "leaving", LTime: 7}) {
		t.Errorf("a is %v, want leaving since 7", got)
	}
	m.table.OnDeparture(0, "a", false, nil)
	m.table.reap(int64(48 * time.Hour))
	m.join("a")
	if got := m.statuses()["a"]; got != (membertest.Status{Word: "alive", LTime: 0}) {
		t.Errorf("a, back again, is %v, want alive since 0", got)
	}
	if got := m.table.env.Stats.IntentUsed; got != 1 {
		t.Errorf("IntentUsed %d, want 1", got)
	}
}

func TestIntentsOfUnknownMembersAreBounded(t *testing.T) {
	cfg := testConfig
	cfg.IntentsMax = 3
	m := newFixtureOf("self", cfg)
	m.join("self")
	for i := range 5 {
		relay, err := m.table.OnJoinIntent(0, uint64(i), fmt.Sprint("n", i))
		if full := i >= 3; relay == full || errors.Is(err, ErrIntentsFull) != full {
			t.Errorf("intent %d: relay %v, error %v", i, relay, err)
		}
	}
	if relay, err := m.table.OnJoinIntent(0, 9, "n0"); !relay || err != nil {
		t.Errorf("newer intent of a remembered name: relay %v, error %v, want it stored", relay, err)
	}
	if got := m.table.env.Stats.IntentFull; got != 2 {
		t.Errorf("IntentFull %d, want 2", got)
	}
	m.table.reap(int64(cfg.RecentIntentTimeout))
	if got := len(m.table.intents); got != 3 {
		t.Errorf("%d intents at the timeout, want 3", got)
	}
	m.table.reap(int64(cfg.RecentIntentTimeout) + 1)
	if got := len(m.table.intents); got != 0 || m.table.env.Stats.IntentExpired != 3 {
		t.Errorf("%d intents after the timeout, %d expired, want 0 and 3", got, m.table.env.Stats.IntentExpired)
	}
}

// A member that left with time 6 restarts and joins with time 7. That is also the time which a
// push/pull infers for its leave. The member must be alive, whatever the order of the messages.
func TestJoinReplacesLeaveWithInferredTime(t *testing.T) {
	left := encodePushPull(&PushPull{LTime: 7, LeftMembers: []string{"x"}, StatusLTimes: []StatusLTime{{Name: "x", LTime: 6}}})
	steps := map[byte]func(m *fixture){
		'l': func(m *fixture) { m.merge(left) },
		'j': func(m *fixture) { m.table.OnJoinIntent(0, 7, "x") },
		'a': func(m *fixture) { m.join("x") },
	}
	for _, order := range []string{"laj", "lja", "alj", "jla", "jal", "ajl"} {
		m := newFixture("self")
		m.join("self")
		for _, step := range []byte(order) {
			steps[step](m)
		}
		if got, want := m.statuses()["x"], (membertest.Status{Word: "alive", LTime: 7}); got != want {
			t.Errorf("order %s: x is %v, want %v", order, got, want)
		}
	}
}

// Member x left with time 14, and joined again with time 17. A peer that received the join
// intent before the alive message lists x as left with time 17. The join must still replace that
// leave.
func TestJoinReplacesLeaveWithTimeOfJoin(t *testing.T) {
	m := newFixture("self")
	m.join("self")
	m.merge(encodePushPull(&PushPull{LTime: 15, LeftMembers: []string{"x"}, StatusLTimes: []StatusLTime{{Name: "x", LTime: 14}}}))
	m.join("x")
	if got, want := m.statuses()["x"], (membertest.Status{Word: "leaving", LTime: 15}); got != want {
		t.Fatalf("before the join x is %v, want %v", got, want)
	}
	m.merge(encodePushPull(&PushPull{LTime: 18, LeftMembers: []string{"x"}, StatusLTimes: []StatusLTime{{Name: "x", LTime: 17}}}))
	if relay, err := m.table.OnJoinIntent(0, 17, "x"); !relay || err != nil {
		t.Errorf("join intent: relay %v, error %v", relay, err)
	}
	if got, want := m.statuses()["x"], (membertest.Status{Word: "alive", LTime: 17}); got != want {
		t.Errorf("x is %v, want %v", got, want)
	}
}

// Until x is alive again, push/pulls must contain the time of its leave, not that of a later join
// intent.
func TestPushPullKeepsTimeOfLeaveAfterJoin(t *testing.T) {
	m := newFixture("self")
	m.join("self", "x")
	m.table.OnLeaveIntent(0, 14, "x", false)
	m.table.OnDeparture(0, "x", false, nil)
	advertised := func() (ltime uint64, left bool) {
		s, err := DecodePushPull(m.encode(time.Minute), nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range s.StatusLTimes {
			if l.Name == "x" {
				ltime = l.LTime
			}
		}
		return ltime, len(s.LeftMembers) == 1
	}
	for _, ltime := range []uint64{17, 19} {
		m.table.OnJoinIntent(0, ltime, "x")
		if ltime, left := advertised(); ltime != 14 || !left {
			t.Errorf("advertised time %d, left %v; want 14, true", ltime, left)
		}
	}
	m.join("x")
	if ltime, left := advertised(); ltime != 19 || left {
		t.Errorf("new run: advertised time %d, left %v; want 19, false", ltime, left)
	}
	m.table.OnLeaveIntent(0, 21, "x", false)
	m.table.OnDeparture(0, "x", false, nil)
	if ltime, left := advertised(); ltime != 21 || !left {
		t.Errorf("next leave: advertised time %d, left %v; want 21, true", ltime, left)
	}
}
