package peers

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

func TestTableIsOutdatedOnlyAfterTheLongestLimit(t *testing.T) {
	for _, limits := range []Limits{{50, 1, 1}, {1, 50, 1}, {1, 1, 50}} {
		a := NewAbsence(newTable(3), limits)
		for _, now := range []int64{50, 51} {
			_, outdated := a.Detect(now, now, 0, true)
			want(t, fmt.Sprint(limits, " after ", now), outdated, now > 50)
		}
	}
}

func TestLongestSignOfAnAbsenceCounts(t *testing.T) {
	a := NewAbsence(newTable(3), Limits{Stall: 10, Outdated: 50})
	a.ExpectTraffic(199)
	stall, outdated := a.Detect(200, 100, 1, true)
	want(t, "stall and outdated", [2]bool{stall, outdated}, [2]bool{true, true})
	want(t, "waiting times", [2]time.Duration{a.Waited(209), a.Waited(210)}, [2]time.Duration{109, 0})
	want(t, "returns", [2]bool{a.NoteTraffic(200), a.NoteTraffic(200)}, [2]bool{true, false})
	_, outdated = a.Detect(200, 100, 1, true)
	want(t, "outdated again by the same timer", outdated, false)
}

func TestContactOrAnUpdateConfirmsAMember(t *testing.T) {
	editor := newEditor(5)
	members := &editor.Table
	o := Observations{
		Absence: NewAbsence(members, Limits{}), Selector: NewSelector(members, nil, nil, false),
		Contacts: NewContacts(members, time.Second, false), Departed: NewDeparted(members, 0),
	}
	o.Absence.Detect(100, 1, 0, false)
	o.NoteContact(1, 100)
	o.NoteContact(1, 100)
	o.NoteChange(2, editor.SetStatus(2, table.Suspect, 1))
	want(t, "port test after a suspicion", o.Ports.MayHaveTest(), false)
	o.NoteChange(3, editor.SetStatus(3, table.Dead, 1))
	want(t, "port test after a departure", o.Ports.MayHaveTest(), true)
	want(t, "unconfirmed", o.Absence.Unconfirmed(), 2)
	var names []string
	for _, m := range o.Absence.Confirmed(members.View().Members) {
		names = append(names, m.Info.Name)
	}
	want(t, "confirmed", fmt.Sprint(names), "[m0 m1 m3]")
}

func TestSuspectIsProbedOncePerRound(t *testing.T) {
	const second = int64(time.Second)
	for _, tt := range []struct {
		suspectedAt, now int64
		probed           uint32
	}{{timer.Never, 11, 1}, {9, 11, 2}, {11, 11, 1}, {9, 12, 1}} {
		for first := uint32(1); first <= 2; first++ {
			c := NewContacts(newTable(3), time.Second, true)
			c.ChooseProbe(1, 10*second, neverSuspected)
			c.Note(2, 11*second)
			got := c.ChooseProbe(first, tt.now*second, func(member uint32) int64 {
				if member != 1 || tt.suspectedAt == timer.Never {
					return timer.Never
				}
				return tt.suspectedAt * second
			})
			want(t, fmt.Sprint(tt, " beginning with ", first), got, tt.probed)
		}
	}
}

func TestTalkativeMemberIsProbedToo(t *testing.T) {
	editor := newEditor(5)
	editor.Remove(3)
	editor.SetStatus(4, table.Dead, 1)
	c := NewContacts(&editor.Table, time.Second, true)
	var probed []uint32
	for i := range int64(8) {
		now := (10 + i) * int64(time.Second)
		c.Note(1, now-int64(time.Second))
		c.Note(2, now-int64(time.Second)/10)
		probed = append(probed, c.ChooseProbe(1, now, neverSuspected))
	}
	want(t, "probes", fmt.Sprint(probed), "[1 1 1 1 1 2 1 1]")
}

func TestLargeClusterIsProbedInTheGivenOrder(t *testing.T) {
	c := NewContacts(newTable(stalestMax+2), time.Second, true)
	c.Note(1, 10)
	for now := range int64(2) {
		want(t, "probed", c.ChooseProbe(1, 20+now, neverSuspected), 1)
	}
}

func TestHostIsTheSameInAnyForm(t *testing.T) {
	for _, tt := range []struct {
		host, from string
		same       bool
	}{
		{"::ffff:10.0.0.1", "10.0.0.1:1", true}, {"10.0.0.1", "10.0.0.2:1", false},
		{"fe80::1", "[fe80::1%eth0]:1", true}, {"fe80::1%eth0", "[fe80::1%eth0]:1", true},
	} {
		want(t, fmt.Sprint(tt), SameHost(netip.MustParseAddr(tt.host), netip.MustParseAddrPort(tt.from)), tt.same)
	}
}

func TestEachMemberKeepsItsSecondAddress(t *testing.T) {
	c := NewContacts(newTable(4), time.Second, false)
	c.NoteAlias(1, info(1), info(8).Addr.Addr())
	c.NoteAlias(2, info(2), info(9).Addr.Addr())
	for host, own := range map[int]bool{1: true, 8: true, 9: false} {
		want(t, fmt.Sprint("host ", host), c.IsSentBy(1, info(1), info(host).Addr), own)
	}
	want(t, "without any address", c.IsSentBy(3, info(3), netip.AddrPort{}), false)
}

func TestUnprovenPortsAndOneOtherAreTestedInEachPeriod(t *testing.T) {
	var p Ports
	witnessed := []uint32{1, 2, 3}
	tested := func() (list []uint32) {
		for member, ok := p.NextTest(witnessed); ok; member, ok = p.NextTest(witnessed) {
			list = append(list, member)
		}
		return list
	}
	p.NoteRefusing(1)
	p.Reset(1)
	want(t, "refusing at a new address", p.IsRefusing(1), false)
	p.Reset(2)
	p.NoteAccepted(2)
	for _, period := range []string{"[1]", "[1 2]", "[1 3]", "[1]"} {
		want(t, "tested", fmt.Sprint(tested()), period)
		want(t, "further tests", p.MayHaveTest(), false)
		p.Renew(witnessed)
	}
}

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
		want(t, fmt.Sprint("after step ", i), s.Unacked(), step.unacked)
	}
	want(t, "the local member is unacked", s.IsUnacked(0), false)
}

func TestAckedMembersArePreferredAmongManyUnacked(t *testing.T) {
	s := NewSelector(newTable(10), rand.New(rand.NewPCG(1, 2)), nil, false)
	above := func(least uint32) func(uint32, table.Record) bool {
		return func(member uint32, _ table.Record) bool { return member > least }
	}
	s.NoteAck(1, info(1))
	want(t, "helpers before a failure", len(s.Choose(nil, 3, above(0))), 3)
	want(t, "successors before a failure", len(s.Successors(nil, 3)), 3)
	s.NoteFailure(2)
	want(t, "helpers", fmt.Sprint(s.Choose(nil, 3, above(0))), "[1]")
	want(t, "helpers if no acked member is eligible", fmt.Sprint(s.Choose(nil, 3, above(8))), "[9]")
	want(t, "only gossip target", fmt.Sprint(s.ChooseGossipTargets(nil, 3, above(8))), "[9]")
	for range 10 {
		want(t, "m1 gets gossip", slices.Contains(s.ChooseGossipTargets(nil, 2, above(0)), 1), true)
	}
	s.NoteProbe(1)
	want(t, "skipped after a probe of an acked member", s.SkipsProbe(2), false)
	for member := 2; member <= 5; member++ {
		s.NoteAck(uint32(member), info(member))
	}
	s.NoteFailure(9)
	want(t, "restricted after most have acked", s.MostlyUnacked(), false)
}
