package peers

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"serf/sim/testutil"
	"serf/swim/internal/table"
)

func TestUnackedMembersAreCountedThroughEachChange(t *testing.T) {
	editor := newEditor(3)
	s := NewSelector(&editor.Table, nil, nil, false)
	set := func(status table.Status) func() {
		return func() { old := editor.SetStatus(1, status, 1); s.NoteChange(1, old, editor.Get(1)) }
	}
	ack, reset := func() { s.NoteAck(1, info(1)) }, func() { s.Reset(1) }
	replace := func() { s.NoteChange(1, editor.Remove(1), 0); editor.Put(info(1), table.Alive, 1) }
	ackOther := func() { s.NoteAck(2, info(2)) }
	for i, step := range []struct {
		do      func()
		unacked int
	}{
		{reset, 2}, {ack, 1}, {ack, 1}, {set(table.Suspect), 1}, {set(table.Dead), 1}, {set(table.Alive), 1},
		{reset, 2}, {ack, 1}, {replace, 2}, {ack, 1}, {reset, 2}, {ackOther, 1},
		{set(table.Dead), 0}, {ack, 0}, {set(table.Alive), 0},
	} {
		step.do()
		testutil.Want(t, fmt.Sprint("after step ", i), s.Unacked(), step.unacked)
	}
	testutil.Want(t, "the local member is unacked", s.IsUnacked(0), false)
}

func TestAckedMembersArePreferredAmongManyUnacked(t *testing.T) {
	s := NewSelector(newTable(10), rand.New(rand.NewPCG(1, 2)), nil, false)
	above := func(least uint32) func(uint32, table.Record) bool {
		return func(member uint32, _ table.Record) bool { return member > least }
	}
	s.NoteAck(1, info(1))
	testutil.Want(t, "helpers before a failure", len(s.Choose(nil, 3, above(0))), 3)
	testutil.Want(t, "successors before a failure", len(s.Successors(nil, 3)), 3)
	s.NoteFailure(2)
	testutil.WantList(t, "helpers", s.Choose(nil, 3, above(0)), 1)
	testutil.WantList(t, "helpers if no acked member is eligible", s.Choose(nil, 3, above(8)), 9)
	testutil.WantList(t, "only gossip target", s.ChooseGossipTargets(nil, 3, above(8)), 9)
	for range 10 {
		testutil.Want(t, "m1 gets gossip",
			slices.Contains(s.ChooseGossipTargets(nil, 2, above(0)), 1), true)
	}
	s.NoteProbe(1)
	testutil.Want(t, "skipped after a probe of an acked member", s.SkipsProbe(2), false)
	for member := 2; member <= 5; member++ {
		s.NoteAck(uint32(member), info(member))
	}
	s.NoteFailure(9)
	testutil.Want(t, "restricted after most have acked", s.MostlyUnacked(), false)
}

func TestUnackedRestrictionsEndAfterFewAcks(t *testing.T) {
	members := newTable(100)
	s := NewSelector(members, rand.New(rand.NewPCG(1, 2)), nil, false)
	s.NoteAck(1, info(1))
	for range 10 * unackedFailuresMax {
		s.NoteFailure(2)
	}
	testutil.Want(t, "restricted", s.MostlyUnacked(), true)
	testutil.WantList(t, "successors", s.Successors(nil, 2), 1)
	acks := 0
	for count := testutil.LoopLimit(t, 100_000); s.MostlyUnacked(); acks++ {
		count()
		s.NoteAck(uint32(2+acks), info(2+acks))
	}
	testutil.Want(t, "acks until the restrictions end", acks, 4)
	testutil.Want(t, "unacked members", s.Unacked(), 99-5)
}

func TestAckFromAFormerAddressDoesNotCount(t *testing.T) {
	s := NewSelector(newTable(3), nil, nil, false)
	s.NoteAck(1, &table.Info{Name: "m1", Addr: info(9).Addr})
	testutil.Want(t, "unacked members", s.Unacked(), 2)
}

func TestUnrestrictedSelectorSkipsNoProbe(t *testing.T) {
	for _, unrestricted := range []bool{false, true} {
		s := NewSelector(newTable(5), nil, nil, unrestricted)
		s.NoteAck(1, info(1))
		s.NoteProbe(2)
		s.NoteFailure(2)
		testutil.Want(t, "skipped", s.SkipsProbe(3), !unrestricted)
	}
}
