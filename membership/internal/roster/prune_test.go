package roster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/wire"
)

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

// A lock-out prunes again once the member has left on one agent. Others may still be checking it.
func TestSecondPruneMayPrecedeTheDeparture(t *testing.T) {
	m := leavingToBePruned(t)
	m.table.OnLeaveIntent(1, 50, "a", true)
	if m.table.find("a") == nil {
		t.Fatal("removed although it may still refute the prune")
	}
	m.table.OnDeparture(2, "a", false, nil)
	if m.table.find("a") != nil {
		t.Error("not removed when it had left")
	}
}

func TestRefutationCancelsASecondPrune(t *testing.T) {
	m := leavingToBePruned(t)
	m.table.OnLeaveIntent(1, 50, "a", true)
	m.table.OnJoinIntent(2, 51, "a")
	m.table.OnDeparture(2+refutedPruneTime, "a", false, nil)
	if got := m.statuses()["a"].Word; got != "failed" {
		t.Errorf("a is %q after a later crash, want failed", got)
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
