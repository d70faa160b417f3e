package judge_test

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/table"
	"serf/swim/internal/wire"
)

func TestClaimOfAReapedMemberNeedsAnAck(t *testing.T) {
	const (
		unconfirmed = "ClaimsVerified ClaimsRepeated"
		confirmed   = "AliveApplied ClaimsVerified ClaimsConfirmed ClaimsRepeated"
	)
	for _, tt := range []struct {
		what        string
		from        uint32 // of the dead message
		host        parttest.Host
		incarnation uint32
		joins       []time.Duration
		counters    string
	}{
		{"newer", 2, 0, 2, []time.Duration{0}, "AliveApplied AliveOldIncarnation"},
		{"silent", 2, 0, 1, nil, unconfirmed},
		{"acked", 2, parttest.Acks, 1, []time.Duration{1 * ms}, confirmed},
		{"acked after a leave", 1, parttest.Acks, 1, nil, unconfirmed},
		{"acked over a stream after a leave", 1, parttest.Streams, 1, []time.Duration{251 * ms}, confirmed},
	} {
		s := newScene(t, 3)
		s.dead(1, 1, tt.from, 2)
		s.Run(time.Minute)
		s.Judge.Reap()
		s.forget()
		s.Hosts[1] = tt.host
		s.alive(1, tt.incarnation, 1)
		s.alive(1, tt.incarnation, 1)
		s.Run(5 * time.Second)
		testutil.WantList(t, tt.what+": joins", s.Times("join m1", begin+time.Minute), tt.joins...)
		testutil.Want(t, tt.what+": counters", s.Counted(), tt.counters)
		if tt.what == "silent" {
			testutil.WantList(t, "pings", s.Times("dead+ping to m1", begin+time.Minute),
				0, 250*ms, 500*ms, 750*ms, 1000*ms, 1250*ms)
			s.alive(1, 1, 1)
			s.alive(1, 2, 1)
			s.Run(500 * ms)
		}
		s.wantIdle()
	}
}

func TestClaimOfAReapedMemberIsAppliedWithoutVerification(t *testing.T) {
	s := newScene(t, 3, unverified)
	s.reaped(1, 2)
	s.forget()
	s.alive(1, 1, 1)
	testutil.Want(t, "effects", s.Did(), "join m1")
}

func TestRejectedClaimantIsCheckedOnceTheNameIsFree(t *testing.T) {
	for _, tt := range []struct {
		what    string
		option  option
		from    uint32
		checked bool
	}{{"leave", nil, 1, true}, {"death", nil, 2, false}, {"death with reclaim", reclaims, 2, true}} {
		s := newScene(t, 3, tt.option)
		s.alive(1, 1, 9)
		s.alive(1, 2, 1)
		claimed, _ := s.Judge.Claimed("m1")
		testutil.Want(t, "claimed address", claimed, parttest.Info(9).Addr)
		s.Run(time.Second)
		s.dead(1, 2, tt.from, 1)
		s.Run(2500 * ms)
		testutil.Want(t, tt.what, len(s.Times("dead+ping to m9", 0)) > 0, tt.checked)
		s.alive(1, 3, 9)
		_, rejected := s.Judge.Claimed("m1")
		testutil.Want(t, tt.what+": claim is still rejected", rejected, !tt.checked)
	}
}

func TestNewAddressIsUnproven(t *testing.T) {
	for host, proven := range map[uint32]bool{1: true, 9: false} {
		s := newScene(t, 3)
		s.Peers.Selector.NoteAck(1, s.Table.InfoOf(1))
		s.dead(1, 1, 1, 1)
		s.alive(1, 2, host)
		testutil.Want(t, fmt.Sprint("port of host ", host), s.Peers.Ports.IsProven(1), proven)
		testutil.Want(t, fmt.Sprint("acks of host ", host), !s.Peers.Selector.IsUnacked(1), proven)
	}
}

func TestDeadNameIsFreeAfterTheReclaimTime(t *testing.T) {
	s := newScene(t, 3, unverified, reclaims)
	s.Peers.Contacts.NoteAlias(1, s.Table.InfoOf(1), parttest.Info(8).Addr.Addr())
	s.dead(1, 1, 2, 2)
	for _, want := range []table.Status{table.Dead, table.Dead, table.Alive} {
		s.alive(1, 1, 9)
		testutil.Want(t, "status", s.Table.Get(1).Status(), want)
		s.Wait(time.Second)
	}
	testutil.Want(t, "second address is kept", s.Peers.Contacts.IsSentBy(1, s.Table.InfoOf(1), parttest.Info(8).Addr), false)
}

func TestCheckOfAClaimIsRepeatedAfterAStall(t *testing.T) {
	s := newScene(t, 3)
	s.reaped(1, 1)
	s.alive(1, 1, 1)
	s.Run(1100 * ms)
	s.Stall(2 * time.Second)
	s.Run(time.Minute)
	testutil.Want(t, "pings", len(s.Times("ping to m1", 0)), 12)
}

// Only the member that has left must refute. An ack suffices for the one that has failed.
func TestMembersOfOneSweepKeepTheirOwnDepartures(t *testing.T) {
	s := newScene(t, 5)
	s.dead(1, 1, 1, 1)
	s.Judge.Depart(2, 1)
	s.reaped(3, 3)
	s.forget()
	for member := uint32(1); member <= 3; member++ {
		s.Hosts[member] = parttest.Acks
		s.alive(member, 1, member)
	}
	s.Run(5 * time.Second)
	for member, want := range []int{0, 1, 0} {
		testutil.Want(t, fmt.Sprint("joins of m", 1+member), len(s.Times(fmt.Sprint("join m", 1+member), 0)), want)
	}
}

func TestCheckedClaimKeepsItsMetadata(t *testing.T) {
	for _, host := range []parttest.Host{parttest.Acks, parttest.Streams} {
		s := newScene(t, 3)
		s.Judge.Depart(1, 1)
		s.reaped(2, 2)
		s.Hosts[1] = host
		s.alive(1, 1, 1, func(m *wire.AliveMessage) { m.Meta = []byte("tags") })
		s.Run(time.Second)
		m, known := s.Table.Lookup("m1")
		testutil.Want(t, fmt.Sprint("metadata of host ", host), known && string(m.Info.Meta) == "tags", true)
	}
}

func TestEachJoinLetsAnUnknownSenderCountAgain(t *testing.T) {
	s := newScene(t, 2)
	for member := uint32(5); member < 7; member++ {
		s.Schedule.NoteUnknownSender(s.Env.Now())
		s.alive(member, 1, member)
		testutil.Want(t, "counts", s.Schedule.NoteUnknownSender(s.Env.Now()), true)
	}
}
