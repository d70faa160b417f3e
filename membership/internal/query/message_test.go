package query_test

import (
	"fmt"
	"testing"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/spread"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

func TestBroadcastBeyondTheBudgetGoesToEachMemberOfAMixedCluster(t *testing.T) {
	for _, tt := range []struct {
		members, plain int
		spent          bool

		rejected          bool
		packets, gossiped int
		relayed           bool // all members relay the gossiped message
	}{
		{members: 4, plain: 1, gossiped: 1, relayed: true},
		{members: 4, spent: true, gossiped: 1},
		{members: 4, plain: 1, spent: true, packets: 2, gossiped: 1},
		{members: 70, plain: 1, spent: true, rejected: true},
		{members: 70, spent: true, gossiped: 1},
		{members: 2},
	} {
		s := newScene(t, tt.members)
		s.Depart(1, false)
		s.Env.SetPlainAcks(uint64(tt.plain))
		if tt.spent {
			s.Gossip.ChargeRelay(0, 1<<20)
		}
		err := s.qs.Broadcast(s.Now, []byte("x"))
		gossiped, relayed := s.Gossiped(spread.Queries), false
		for _, b := range gossiped {
			m, _ := eventbus.DecodeQuery(b)
			relayed = m.Flags&eventbus.FlagNoBroadcast == 0
		}
		what := fmt.Sprintf("%+v", tt)
		testutil.Want(t, what+": rejected", err != nil, tt.rejected)
		testutil.Want(t, what+": packets", len(s.Times("packet")), tt.packets)
		testutil.Want(t, what+": gossiped", len(gossiped), tt.gossiped)
		testutil.Want(t, what+": relayed", relayed, tt.relayed)
		testutil.Want(t, "budget is used", s.Gossip.RelayBacklog(0) > 0, err == nil || tt.spent)
	}
}

func TestMessagesOfApplicationsAreToldApart(t *testing.T) {
	s := newScene(t, 2, func(c *env.Settings) { c.Recovered = new(snapshot.Recovered) })
	direct, _ := s.qs.DirectTo("m0", []byte("x"))
	other := eventbus.AppendQuery(nil, &eventbus.QueryMessage{LTime: 1, Name: []byte("q"), Filters: [][]byte{[]byte("\x01\x82\xa4Expr\xa1(\xa3Tag\xa1t")}})
	got := []bool{s.qs.OnDirectMessage(1, nil), s.qs.OnDirectMessage(1, other), s.qs.OnDirectMessage(1, direct)}
	testutil.WantList(t, "over a stream", got, false, false, true)
	testutil.Want(t, "over a stream: effects", s.Did(), "message")
	for receiver, want := range map[string]string{"m0": "datagram", "m1": ""} {
		datagram, _ := s.qs.DatagramTo(receiver, make([]byte, s.qs.DatagramBytesMax()))
		testutil.Want(t, "error", s.qs.OnMessage(s.Now, datagram) == nil, receiver == "m0")
		testutil.Want(t, "datagram for "+receiver, s.Did(), want)
	}
	s.qs.OnMessage(s.Now, other)
	testutil.Want(t, "effects of an invalid pattern", s.Did(), "log pattern")
	testutil.Want(t, "logged pattern", s.Notice.Query, "(")
	s.receive("m1", 1, "_serf_application", nil)
	s.receive("m1", 1, "q", nil)
	testutil.Want(t, "recorded before the delivery", s.Did(), "record query clock 2, message, record query clock 3, query q")
}

func TestMessageOverAStreamKeepsItsSenderAndExchange(t *testing.T) {
	s := newScene(t, 2)
	direct, _ := s.qs.DirectTo("m1", []byte("x"))
	s.qs.OnDirectMessage(5, direct)
	clear(direct)
	m := s.Env.Next().Message
	testutil.Want(t, "sender", m.From, "m0")
	testutil.Want(t, "payload", string(m.Payload), "x")
	testutil.Want(t, "exchange", m.Exchange, 5)
	testutil.Want(t, "receiver", m.To, eventbus.ReceiverID("m1"))
}
