package pushpull_test

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/pushpull"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
)

func TestMembersMustSupportEachOthersVersions(t *testing.T) {
	for versions, want := range map[table.Versions][2]bool{ // if it is alive, and if it is not
		{1, 5, 2}: {true, true}, {1, 6, 6}: {}, {1, 5, 0}: {}, {1, 5, 2, 0, 1, 1}: {}, {0, 5, 2}: {},
		{3, 5, 3}: {false, true}, {1, 1, 1}: {false, true}, {1, 5, 2, 1, 1, 0}: {false, true},
	} {
		for i, status := range []table.Status{table.Alive, table.Left} {
			p, sy := newSyncer(3)
			s := stateOf(1)
			s.Members[0].Info.Versions, s.Members[0].Status = versions, status
			sy.MergeMembers(s.Members)
			testutil.Want(t, fmt.Sprint(versions, status), p.Counted() != "MergeSkipped", want[i])
			err := sy.Merge(s, false)
			testutil.Want(t, "whole state is rejected", errors.Is(err, pushpull.ErrIncompatible), !want[i] && i == 0)
			testutil.Want(t, "counted", p.Counted() == "MergeIncompatible", err != nil)
			testutil.Want(t, "reported", len(p.Times("rejected", 0)) > 0, !want[i] && i == 1)
		}
	}
}

func TestInspectionDoesNotEndAnAbsence(t *testing.T) {
	p, sy := newSyncer(4)
	p.Stall(2 * time.Hour)
	testutil.Want(t, "error", sy.Merge(new(wire.State), false), nil)
	testutil.Want(t, "after an inspection: IsUnsynced", p.Peers.Absence.IsUnsynced(), true)
	testutil.Want(t, "after an inspection: Members", len(sy.LocalState(false).Members), 1)
	testutil.Want(t, "after an inspection: effects", p.Did(), "")
	testutil.Want(t, "error", sy.Merge(stateOf(1, 2), false), nil)
	testutil.Want(t, "after a push/pull: IsUnsynced", p.Peers.Absence.IsUnsynced(), false)
	testutil.Want(t, "after a push/pull: Members", len(sy.LocalState(false).Members), 3)
	testutil.Want(t, "after a push/pull: effects", p.Did(), "ping to m3")
}

func TestIncompatibleMemberIsSkippedInASharedList(t *testing.T) {
	p, sy := newSyncer(1)
	p.Table = table.New(table.NewInterner(true), *parttest.Info(0))
	newer := parttest.Info(1)
	newer.Versions = table.Versions{6, 9, 9}
	p.Peers.NoteChange(p.Table.Put(newer, table.Alive, 1))
	testutil.Want(t, "error", sy.Merge(sy.LocalState(false), false), nil)
	testutil.Want(t, "counters", p.Counted(), "AliveSelfSame MergeSkipped")
}

func TestRejectedMembersClaimLittleMemory(t *testing.T) {
	_, sy := newSyncer(1)
	s := &wire.State{Members: slices.Repeat([]table.MemberState{{Info: new(table.Info), Status: table.Left}}, 100_000)}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	testutil.Want(t, "error", sy.Merge(s, false), nil)
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > 10<<20 {
		t.Errorf("the merge allocates %d bytes, want at most 10 MiB", got)
	}
}

// mixedState returns a state whose members are known, incompatible, new, dead, left and updated.
func mixedState() *wire.State {
	s := stateOf(1, 8, 7, 2, 3, 4)
	s.Members[1].Info.Versions = table.Versions{6, 9, 9}
	s.Members[3].Status, s.Members[4].Status = table.Dead, table.Left
	s.Members[5].Incarnation, s.Members[5].Info.Meta = 2, []byte("x")
	return s
}

func TestEachMemberOfAStateIsMergedByItself(t *testing.T) {
	for _, isPartial := range []bool{false, true} {
		p, sy := newSyncer(5)
		if isPartial {
			sy.MergeMembers(mixedState().Members)
		} else {
			testutil.Require(t, sy.Merge(mixedState(), false))
		}
		var statuses []string
		for _, m := range p.Table.View().Members {
			statuses = append(statuses, fmt.Sprint(m.Info.Name, " ", m.Status, " ", m.Incarnation, string(m.Info.Meta)))
		}
		testutil.WantList(t, "members", statuses, "m0 alive 1", "m1 alive 1", "m2 suspect 1", "m3 left 1", "m4 alive 2x", "m7 alive 1")
		testutil.Want(t, "skipped", p.Env.Stats.MergeSkipped, 1)
	}
}

func TestNewMemberAnywhereInAStateExpeditesAPushPull(t *testing.T) {
	p, sy := newSyncer(5)
	testutil.Require(t, sy.Merge(stateOf(0, 1, 2, 3, 4), false))
	p.Wait(time.Minute)
	p.Schedule.ArmNext()
	testutil.Require(t, sy.Merge(mixedState(), false))
	testutil.Want(t, "next push/pull is early", p.Env.Timers.At(timer.PushPull)-p.Env.Now() <= int64(2*time.Second), true)
}

func TestDepartedMembersDoNotHideAnIncompatiblePeer(t *testing.T) {
	_, sy := newSyncer(1)
	s := stateOf(1, 2)
	s.Members[0].Status, s.Members[1].Info.Versions = table.Left, table.Versions{6, 9, 9}
	testutil.Want(t, "state is rejected", errors.Is(sy.Merge(s, false), pushpull.ErrIncompatible), true)
}
