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
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
)

func TestClusterIsRecognisedByNameAndAddress(t *testing.T) {
	for _, tt := range []struct {
		what       string
		name, host uint32
		status     table.Status
		want       string
	}{
		{"expected member", 7, 7, table.Suspect, "<nil>"},
		{"expected member is dead", 7, 7, table.Dead, "agent of another cluster"},
		{"expected name elsewhere", 7, 9, table.Alive, "agent of another cluster"},
		{"other name at the address", 8, 7, table.Alive, "agent of another cluster (m8)"},
		{"known member", 1, 1, table.Suspect, "<nil>"},
		{"known member is dead", 1, 1, table.Dead, "agent of another cluster"},
		{"known name elsewhere", 1, 9, table.Alive, "agent of another cluster"},
	} {
		p, sy := newSyncer(3)
		s := stateOf(tt.name)
		s.Members[0].Info.Addr, s.Members[0].Status = parttest.Info(tt.host).Addr, tt.status
		err := sy.CheckCluster(stream.Request{To: parttest.Info(7).Addr, Name: "m7"}, s)
		testutil.Want(t, tt.what, fmt.Sprint(err), tt.want)
		testutil.Want(t, tt.what+": counted", p.Counted() == "OtherClusters", err != nil)
	}
}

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
	testutil.Want(t, "after an inspection", fmt.Sprint(p.Peers.Absence.IsUnsynced(), len(sy.LocalState(false).Members), p.Did()), "true 1")
	testutil.Want(t, "error", sy.Merge(stateOf(1, 2), false), nil)
	testutil.Want(t, "after a push/pull", fmt.Sprint(p.Peers.Absence.IsUnsynced(), len(sy.LocalState(false).Members), p.Did()), "false 3ping to m3")
}

func TestPeriodicPushPullChoosesAnAliveMember(t *testing.T) {
	for _, tt := range []struct {
		what   string
		before func(*parttest.Parts)
		want   string
	}{
		{"random", func(p *parttest.Parts) { p.Judge.Suspect(1, 1) }, "; stream to m2"},
		{"all suspect", func(p *parttest.Parts) { p.Judge.Suspect(1, 1); p.Judge.Suspect(2, 1) }, "; "},
		{"identified", func(p *parttest.Parts) { p.Schedule.NoteAck(0, 1, p.Table.InfoOf(1), true) }, "PushPulls; push/pull m1, stream to m1"},
		{"equal", func(p *parttest.Parts) { p.Schedule.NoteAck(0, 1, p.Table.InfoOf(1), true); p.Schedule.NoteEqual() }, "PushPullsSkipped; "},
		{"too old for a ping", func(p *parttest.Parts) {
			p.Judge.Suspect(1, 1)
			p.Table.Put(&table.Info{Name: "m2", Addr: parttest.Info(2).Addr, Versions: table.Versions{1, 2, 2}}, table.Alive, 2)
		}, "PushPulls; push/pull m2, stream to m2"},
		{"no free stream", func(p *parttest.Parts) {
			for !p.Streams.IsFull() {
				p.Streams.Add(stream.Request{Kind: stream.User})
			}
		}, "; "},
	} {
		p, sy := newSyncer(3)
		tt.before(p)
		p.Counted()
		sy.Fire()
		testutil.Want(t, tt.what, p.Counted()+"; "+p.Did(), tt.want)
		testutil.Want(t, tt.what+": is open", p.Streams.Has(stream.PushPull), len(tt.want) > 20 || tt.what == "random")
		testutil.Want(t, tt.what+": next is planned", p.Env.Timers.Armed(timer.PushPull), true)
		testutil.Want(t, tt.what+": a port is tested", p.Peers.Ports.MayHaveTest(), true)
	}
}

func TestPeriodicPushPullGoesToTheMemberThatHasJustAcked(t *testing.T) {
	for member := uint32(1); member < 4; member++ {
		p, sy := newSyncer(4)
		p.Schedule.NoteAck(0, member, p.Table.InfoOf(member), true)
		sy.Fire()
		testutil.Want(t, "effects", p.Did(), fmt.Sprintf("push/pull m%d, stream to m%[1]d", member))
	}
}

func TestEarlyPushPullsFollowEachOtherWithoutPortTests(t *testing.T) {
	p, sy := newSyncer(3)
	p.Schedule.Request(2)
	sy.Fire()
	testutil.Want(t, "next is early", p.Env.Timers.At(timer.PushPull) <= int64(2*time.Second), true)
	testutil.Want(t, "a port is tested", p.Peers.Ports.MayHaveTest(), false)
}

func TestProberIsRejoinedOncePerPause(t *testing.T) {
	p := parttest.New(1)
	sy := pushpull.NewSyncer(pushpull.Config{RejoinPause: 2}, &p.Env, &p.Table.Table, &p.Peers, &p.Streams, &p.Pings, &p.Judge, &p.Schedule)
	for i, step := range [][2]string{{"m0", ""}, {"m1", "stream to m1"}, {"m1", ""}, {"m1", "stream to m1"}} {
		sy.RejoinProber(parttest.Info(1).Addr, step[0])
		testutil.Want(t, fmt.Sprint("step ", i), p.Did(), step[1])
		p.Wait(1)
	}
	p.Wait(time.Second)
	p.Env.Leave()
	sy.RejoinProber(parttest.Info(1).Addr, "m1")
	testutil.Want(t, "after the leave", p.Did(), "")
}

func TestProberIsNotRejoinedIfPushPullsAreOnTime(t *testing.T) {
	p := parttest.New(1)
	sy := pushpull.NewSyncer(pushpull.Config{PushPullsOnTime: true}, &p.Env, &p.Table.Table, &p.Peers, &p.Streams, &p.Pings, &p.Judge, &p.Schedule)
	sy.RejoinProber(parttest.Info(1).Addr, "m1")
	testutil.Want(t, "effects", p.Did(), "")
}

func TestOnlyAVeryOldPeerMayCloseTheStreamOfAPing(t *testing.T) {
	for _, old := range []bool{false, true} {
		p, sy := newSyncer(3)
		e := stream.Request{Kind: stream.PushPull, To: parttest.Info(1).Addr, Name: "m1", Step: stream.Identify, AnyPeer: old}
		x, _ := p.Streams.Add(e)
		testutil.Want(t, "proceeds", sy.Proceed(x, e, stream.ErrReply), old)
	}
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
