package local_test

import (
	"net/netip"
	"strings"
	"testing"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/table"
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
	testutil.Want(t, "events: counters", p.Counted(), "AliveApplied×2")
	testutil.Want(t, "events: effects", p.Did(), "alive to m1, update m0")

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

func TestNewAddressIsSentToSixteenMembers(t *testing.T) {
	p := parttest.New(100)
	p.Announcer.SetAddr(parttest.Info(200).Addr)
	testutil.Want(t, "packets", strings.Count(p.Did(), "alive to"), 16)
}
