package pushpull_test

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

func TestPeriodicPushPullChoosesAnAliveMember(t *testing.T) {
	for _, tt := range []struct {
		what   string
		before func(*parttest.Parts)

		counters, effects string
	}{
		{"random", func(p *parttest.Parts) { p.Judge.Suspect(1, 1) }, "", "stream to m2"},
		{"all suspect", func(p *parttest.Parts) { p.Judge.Suspect(1, 1); p.Judge.Suspect(2, 1) }, "", ""},
		{"identified", func(p *parttest.Parts) { p.Schedule.NoteAck(0, 1, p.Table.InfoOf(1), true) }, "PushPulls", "push/pull m1, stream to m1"},
		{"equal", func(p *parttest.Parts) { p.Schedule.NoteAck(0, 1, p.Table.InfoOf(1), true); p.Schedule.NoteEqual() }, "PushPullsSkipped", ""},
		{"too old for a ping", func(p *parttest.Parts) {
			p.Judge.Suspect(1, 1)
			p.Table.Put(&table.Info{Name: "m2", Addr: parttest.Info(2).Addr, Versions: table.Versions{1, 2, 2}}, table.Alive, 2)
		}, "PushPulls", "push/pull m2, stream to m2"},
		{"no free stream", func(p *parttest.Parts) {
			for count := testutil.LoopLimit(t, 100_000); !p.Streams.IsFull(); count() {
				p.Streams.Add(stream.Request{Kind: stream.User})
			}
		}, "", ""},
	} {
		p, sy := newSyncer(3)
		tt.before(p)
		p.Counted()
		sy.Fire()
		testutil.Want(t, tt.what+": counters", p.Counted(), tt.counters)
		testutil.Want(t, tt.what+": effects", p.Did(), tt.effects)
		testutil.Want(t, tt.what+": is open", p.Streams.Has(stream.PushPull), tt.effects != "")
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
