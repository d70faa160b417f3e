package roster

import (
	"testing"

	"serf/eventbus"
)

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

func TestEmptyNameIsUnknownAfterARemoval(t *testing.T) {
	m := newFixture("self")
	m.join("self", "a")
	m.table.OnDeparture(0, "a", false, nil)
	m.table.OnLeaveIntent(0, 5, "a", true)
	if got := m.table.Member(""); got != nil {
		t.Errorf("the empty name is the member %s", got.Name)
	}
}

func TestAckOfAnUnknownMemberIsNotTakenForAnother(t *testing.T) {
	m := newFixture("self")
	m.join("self", "a")
	if _, _, local, known := m.table.Probed(0, "stranger"); local || known {
		t.Errorf("got local %v and known %v, want neither", local, known)
	}
}
