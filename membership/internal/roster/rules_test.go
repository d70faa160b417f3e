package roster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/sim/testutil/membertest"
	"serf/swim"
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

// In HashiCorp Serf, an alive member that refutes its prune is still removed, and remains missing
// until it fails and returns.
func TestRefutedPruneKeepsMember(t *testing.T) {
	for _, deny := range []struct {
		name string
		do   func(*fixture)
	}{
		{"by a join intent", func(m *fixture) { m.table.OnJoinIntent(1, 10, "a") }},
		{"by being seen again", func(m *fixture) { m.join("a") }},
	} {
		t.Run(deny.name, func(t *testing.T) {
			m := leavingToBePruned(t)
			deny.do(m)
			m.table.firePrunes(env.Never-2, func(string) bool { return true })
			if got := m.statuses()["a"].Word; got != "alive" {
				t.Errorf("a is %q, want alive", got)
			}
			if m.table.env.Stats.PruneCancelled != 1 || m.table.prunes.nextDeadline() != env.Never {
				t.Errorf("PruneCancelled %d, next prune at %d", m.table.env.Stats.PruneCancelled, m.table.prunes.nextDeadline())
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
	if m.table.find("a") == nil || m.table.env.Stats.PruneDeferred != 1 || m.table.prunes.nextDeadline() != env.Never {
		t.Fatalf("a member still there was pruned, or is looked at again: %+v", m.table.env.Stats)
	}
	m.table.OnLeaveIntent(wait, 40, "a", false) // another force-leave does not cancel the prune
	m.table.OnDeparture(wait, "a", false, nil)
	if m.table.find("a") != nil {
		t.Error("the member was not forgotten when it had left")
	}
	m.takeChanges()
	want := []string{"member-join self=alive", "member-join a=alive", "member-leave a=left", "member-reap a=left"}
	if !slices.Equal(m.events, want) {
		t.Errorf("events %v, want %v", m.events, want)
	}
}

func TestPruneEndsWhenMemberHasLeft(t *testing.T) {
	m := leavingToBePruned(t)
	m.table.OnDeparture(1, "a", false, nil)
	if m.table.find("a") == nil {
		t.Fatal("forgotten before the wait was over")
	}
	m.table.OnLeaveIntent(2, 50, "a", true) // the member has left: removed immediately
	if m.table.find("a") != nil {
		t.Error("not forgotten although it had left")
	}
	m.join("a") // a new run
	m.table.firePrunes(env.Never-2, func(string) bool { return false })
	if m.table.find("a") == nil {
		t.Error("the prune of the previous run removed the member of the new one")
	}
}

func TestLocalMemberIsNeverRemoved(t *testing.T) {
	m := newFixture("self")
	m.join("self")
	m.env.SetState(env.Leaving)
	m.table.OnLeaveIntent(0, 5, "self", true)
	m.table.OnDeparture(0, "self", false, nil)
	m.table.OnLeaveIntent(0, 6, "self", true)
	m.table.reap(env.Never - 1)
	m.table.firePrunes(env.Never-2, func(string) bool { return false })
	if got := m.statuses()["self"].Word; got != "left" {
		t.Errorf("self is %q, want left", got)
	}
}

func TestReapIsStrictlyAfterTheTimeout(t *testing.T) {
	cfg := testConfig
	cfg.ReconnectTimeout, cfg.TombstoneTimeout = 10, 20
	m := newFixtureOf("self", cfg)
	m.join("self", "failed", "left", "forced")
	m.table.OnDeparture(100, "failed", false, nil)
	m.table.OnLeaveIntent(100, 5, "left", false)
	m.table.OnDeparture(100, "left", false, nil)
	m.table.OnDeparture(100, "forced", false, nil)
	m.table.OnLeaveIntent(115, 6, "forced", false) // still counts from when it failed
	for _, test := range []struct {
		at   int64
		want string
	}{
		{110, "[failed forced left self]"}, {111, "[forced left self]"}, {120, "[forced left self]"}, {121, "[self]"},
	} {
		m.table.reap(test.at)
		var got []string
		for _, member := range m.table.List() {
			got = append(got, member.Name)
		}
		if fmt.Sprint(got) != test.want {
			t.Errorf("at %d: %v, want %s", test.at, got, test.want)
		}
	}
	m.check(t)
}

func TestFullTableEvictsEarliestDeparture(t *testing.T) {
	cfg := testConfig
	cfg.MembersMax = 3
	m := newFixtureOf("self", cfg)
	m.join("self", "a", "b")
	if err := m.table.OnJoin(0, roleInfo("c", "")); !errors.Is(err, ErrMembersFull) {
		t.Errorf("joining a table of live members: %v, want ErrMembersFull", err)
	}
	m.table.OnDeparture(2, "a", false, nil)
	m.table.OnDeparture(1, "b", false, nil)
	m.join("c")
	if got := fmt.Sprint(m.statuses()); got != fmt.Sprint(map[string]membertest.Status{"a": {Word: "failed", LTime: 0}, "c": {Word: "alive", LTime: 0}, "self": {Word: "alive", LTime: 0}}) {
		t.Errorf("members %v, want a, c and self", got)
	}
	if m.table.env.Stats.MembersEvicted != 1 || m.table.env.Stats.MembersFull != 1 {
		t.Errorf("evicted %d, full %d, want 1 and 1", m.table.env.Stats.MembersEvicted, m.table.env.Stats.MembersFull)
	}
	m.check(t)
}

func TestFlapIsCounted(t *testing.T) {
	m := newFixture("self")
	m.join("self", "a")
	for _, away := range []time.Duration{time.Second, time.Minute - 1, time.Minute} {
		m.table.OnDeparture(0, "a", false, nil)
		if err := m.table.OnJoin(int64(away), roleInfo("a", "")); err != nil {
			t.Fatal(err)
		}
	}
	if got := m.table.env.Stats.Flaps; got != 2 {
		t.Errorf("Flaps %d, want 2", got)
	}
}

func TestMemberListsShareUnchangedMembers(t *testing.T) {
	m := newFixture("self")
	m.join("self", "b", "a")
	first := m.table.List()
	m.table.OnDeparture(0, "b", false, nil)
	second := m.table.List()
	if got := first[1].Status; got != eventbus.StatusAlive {
		t.Errorf("an older list changed: b is %v", got)
	}
	if first[0] != second[0] || first[2] != second[2] || second[1].Status != eventbus.StatusFailed {
		t.Errorf("lists %v and %v differ in more than b", first, second)
	}
	if third := m.table.List(); &third[0] != &second[0] {
		t.Error("an unchanged list was copied")
	}
	m.check(t)
}

func TestDonePrunesAreBoundedAndRepeated(t *testing.T) {
	m := newFixture("self")
	for i := range donePrunesMax + 2 {
		name := fmt.Sprint("m", i)
		m.join(name)
		m.table.OnDeparture(0, name, false, nil)
		if _, err := m.table.OnLeaveIntent(0, uint64(i+2), name, true); err != nil {
			t.Fatal(err)
		}
	}
	missed := func(at int64, peer StatusLTime, left ...string) []wire.LeaveIntent {
		return m.syncer.missedPrunes(at, &PushPull{StatusLTimes: []StatusLTime{peer}, LeftMembers: left}, nil)
	}
	if n := len(m.table.prunes.done); n != donePrunesMax || missed(pruneRepeatInterval, StatusLTime{Name: "m1"}) != nil {
		t.Errorf("%d pruned members are remembered, want %d, the latest", n, donePrunesMax)
	}
	repeats := 0
	for at := int64(0); at <= 2*pruneRepeatInterval; at += pruneRepeatInterval / 10 {
		again := missed(at, StatusLTime{Name: "m2", LTime: 4})
		repeats += len(again)
		if want := (wire.LeaveIntent{LTime: 6, Node: "m2", Prune: true}); len(again) > 0 && again[0] != want {
			t.Errorf("repeated as %v, want %v", again, want)
		}
	}
	if repeats != 2 {
		t.Errorf("a prune was repeated %d times within a minute, want 2", repeats)
	}
	if late := 4 * pruneRepeatInterval; missed(late, StatusLTime{Name: "m3", LTime: 6}) != nil || missed(late, StatusLTime{Name: "m3", LTime: 7}, "m3") != nil ||
		missed(late, StatusLTime{Name: "m3", LTime: 6}, "m3") == nil {
		t.Error("the prune was repeated for a later run, or not for a leave whose time was inferred")
	}
}

// The order of a map must not decide, or a simulation could not be repeated.
func TestPrunesWithEqualTimesAreForgottenByName(t *testing.T) {
	const extra = 3
	m := newFixture("self")
	for i := range donePrunesMax + extra {
		name := fmt.Sprintf("m%04d", i)
		m.join(name)
		m.table.OnDeparture(0, name, false, nil)
		m.table.OnLeaveIntent(0, 5, name, true)
	}
	for i := range extra + 1 {
		peer := &PushPull{StatusLTimes: []StatusLTime{{Name: fmt.Sprintf("m%04d", i)}}}
		if repeated := m.syncer.missedPrunes(pruneRepeatInterval, peer, nil) != nil; repeated != (i == extra) {
			t.Errorf("prune %d is repeated: %v", i, repeated)
		}
	}
}

func TestEmptyNameIsUnknownAfterARemoval(t *testing.T) {
	m := newFixture("self")
	m.join("self", "a")
	m.table.OnDeparture(0, "a", false, nil)
	m.table.OnLeaveIntent(0, 5, "a", true)
	if got := m.table.Member(""); got != nil {
		t.Errorf("the empty name is the member %s", got.Name)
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

func TestMembersShareEqualTags(t *testing.T) {
	var c tagCache
	meta := wire.AppendTags(nil, 5, map[string]string{"role": "web"})
	first, _ := c.decode(meta)
	again, _ := c.decode(bytes.Clone(meta))
	first["probe"] = "x" // the change shows whether both are the same map
	if again["probe"] != "x" {
		t.Error("equal metadata was decoded twice")
	}
	for i := range 3 * tagCacheMax {
		if _, err := c.decode([]byte{byte(i), byte(i >> 8)}); err != nil && i&0xff != 0xff {
			t.Fatal(err)
		}
	}
	if got := len(c.byMeta); got > tagCacheMax {
		t.Errorf("%d sets of tags kept, want at most %d", got, tagCacheMax)
	}
}

// leavingToBePruned returns a fixture that pruned the alive member a at time 0, with the
// Lamport time 9.
func leavingToBePruned(t *testing.T) *fixture {
	t.Helper()
	cfg := testConfig
	m := newFixtureOf("self", cfg)
	m.join("self", "a")
	if relay, err := m.table.OnLeaveIntent(0, 9, "a", true); !relay || err != nil {
		t.Fatalf("leave intent: relay %v, error %v", relay, err)
	}
	return m
}

// A member may have failed at a new address while its old one was being contacted.
func TestOnlyTheAddressOfAFailedMemberCanBeReassigned(t *testing.T) {
	m, own, other := newFixture("self"), membertest.Addr(1), membertest.Addr(2)
	m.table.OnJoin(0, &swim.Info{Name: "x", Addr: own})
	m.table.OnDeparture(0, "x", false, nil)
	if m.table.MarkReassigned("x", other); m.table.IsReassigned("x", own) {
		t.Error("an agent at another address stops the reconnects")
	}
	if m.table.MarkReassigned("x", own); !m.table.IsReassigned("x", own) || m.table.IsReassigned("x", other) {
		t.Error("want only the address of the member to be reassigned")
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

func TestAckOfAnUnknownMemberIsNotTakenForAnother(t *testing.T) {
	m := newFixture("self")
	m.join("self", "a")
	if _, _, local, known := m.table.Probed(0, "stranger"); local || known {
		t.Errorf("got local %v and known %v, want neither", local, known)
	}
}
