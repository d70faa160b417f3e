package local_test

import (
	"fmt"
	"math"
	"net/netip"
	"testing"
	"time"

	"serf/broadcast"
	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/table"
	"serf/swim/internal/wire"
)

func mapped(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(a.Addr().As16()), a.Port())
}

func TestFormOfTheAddressChangesOnce(t *testing.T) {
	p, own, next := parttest.New(2), parttest.Info(0).Addr, parttest.Info(9).Addr
	for _, step := range []struct {
		known, want netip.AddrPort
		incarnation uint32
	}{{own, own, 1}, {mapped(next), own, 1}, {mapped(own), mapped(own), 2}, {own, mapped(own), 2}} {
		p.Announcer.KeepForm(step.known)
		testutil.Want(t, "address", p.Table.InfoOf(0).Addr, step.want)
		testutil.Want(t, "incarnation", p.Table.Get(0).Incarnation(), step.incarnation)
	}
	testutil.Want(t, "events", p.Did(), "")
	p.Announcer.SetAddr(next)
	testutil.Want(t, "next address", p.Table.InfoOf(0).Addr, mapped(next))
	testutil.Want(t, "events", p.Counted()+"; "+p.Did(), "AliveApplied×2; alive to m1, update m0")

	p = parttest.New(2)
	p.Env.Leave()
	p.Announcer.KeepForm(mapped(own))
	testutil.Want(t, "broadcasts after the leave", p.Broadcasts(), "")
}

func TestNewAddressIsNotSentToDepartedMembers(t *testing.T) {
	p := parttest.New(5)
	p.Judge.Suspect(2, 1)
	p.Table.SetStatus(3, table.Dead, 1)
	p.Table.SetStatus(4, table.Left, 1)
	p.Announcer.SetAddr(parttest.Info(9).Addr)
	testutil.Want(t, "effects", p.Did(), "alive to m1, alive to m2, update m0")
}

func TestPendingMetadataIsReportedAfterItsReplacement(t *testing.T) {
	for what, replace := range map[string]func(*parttest.Parts){
		"address": func(p *parttest.Parts) { p.Announcer.SetAddr(parttest.Info(9).Addr) },
		"absence": func(p *parttest.Parts) { p.Announcer.RestartGossip() },
	} {
		for pending, want := range map[bool]string{false: "", true: "broadcast m0"} {
			p := parttest.New(2)
			if pending {
				p.Announcer.SetMeta([]byte("x"))
			}
			replace(p)
			p.Announcer.NotifyBroadcasts()
			testutil.Want(t, what+": reports before the broadcast", len(p.Times("broadcast m0", 0)), 0)
			p.Did()
			testutil.Want(t, what+": broadcasts", p.Broadcasts(), "alive")
			p.Announcer.NotifyBroadcasts()
			testutil.Want(t, what+": reports after it", p.Did(), want)
		}
	}
}

func TestAbsenceDropsBroadcastsExceptTheOwnLeave(t *testing.T) {
	p := parttest.New(3)
	p.Judge.Suspect(1, 1)
	p.Announcer.RestartGossip()
	testutil.Want(t, "broadcasts", p.Broadcasts(), "alive")
	p.Env.Leave()
	p.Judge.Depart(0, 1)
	p.Announcer.RestartGossip()
	p.Announcer.NotifyBroadcasts()
	testutil.Want(t, "before the leave is sent", p.Did(), "leave m0")
	testutil.Want(t, "broadcasts after the leave", p.Broadcasts(), "dead")
	p.Announcer.NotifyBroadcasts()
	testutil.Want(t, "after it", p.Did(), "left m0")
}

func TestQuickUpdateWaitsForARoundIfItIsForwarded(t *testing.T) {
	for _, tt := range []struct {
		members uint32
		ticks   bool
		after   time.Duration
		waits   bool
	}{{2, false, 0, true}, {2, false, time.Second, false}, {2, true, 0, false}, {1, false, 0, false}} {
		p := parttest.New(tt.members, func(c *parttest.Config) { c.Local.GossipInterval, c.Gossip.Ticks = time.Second, tt.ticks })
		p.Announcer.SetMeta([]byte("a"))
		p.Broadcasts()
		p.Wait(tt.after)
		p.Announcer.SetMeta([]byte("b"))
		testutil.Want(t, fmt.Sprint(tt), !p.Queue.HasUnsent(), tt.waits)
	}
}

func TestIncarnationNeverFalls(t *testing.T) {
	for _, own := range []uint32{7, math.MaxUint32} {
		p := parttest.New(2)
		p.Table.SetStatus(0, table.Alive, own)
		p.Announcer.Refute(3, wire.TypeSuspect, "m1")
		testutil.Want(t, "incarnation", p.Table.Get(0).Incarnation(), max(own, own+1))
	}
}

func TestOversizedUpdateIsCounted(t *testing.T) {
	p := parttest.New(2)
	p.Announcer.SetMeta(make([]byte, broadcast.DefaultMessageBytesMax))
	testutil.Want(t, "counters and broadcasts", p.Counted()+"; "+p.Broadcasts(), "AliveApplied BroadcastRefused; ")
}

func TestOldAccusationIsNotCorrectedWithEqualRefutations(t *testing.T) {
	for equal, want := range map[bool]string{false: "alive to m1", true: ""} {
		p := parttest.New(2, func(c *parttest.Config) { c.Local.RefutationsEqual = equal })
		p.Announcer.Correct(parttest.Info(1).Addr, 0, 0)
		testutil.Want(t, "reply", p.Did(), want)
	}
}
