package query_test

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
)

func TestQueryWaitsOnlyForTheRelayBudgetOfAMixedCluster(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		plain, spent bool
		params       eventbus.QueryParams
		released     []time.Duration
	}{
		{true, true, eventbus.QueryParams{}, []time.Duration{200 * ms}},
		{true, true, eventbus.QueryParams{Timeout: time.Minute}, []time.Duration{200 * ms}},
		{true, true, eventbus.QueryParams{Timeout: 400 * ms}, []time.Duration{100 * ms}},
		{true, true, eventbus.QueryParams{Nodes: []string{"m1"}}, nil},
		{true, false, eventbus.QueryParams{}, nil},
		{false, true, eventbus.QueryParams{}, nil},
	} {
		s := newScene(t, 3)
		if tt.plain {
			s.Env.SetPlainAcks(1)
		}
		if tt.spent {
			s.Gossip.ChargeRelay(0, 1<<20)
		}
		s.qs.Start(s.Now, 1, &tt.params)
		s.run(time.Second)
		testutil.WantList(t, fmt.Sprintf("%+v", tt), s.Times("release"), tt.released...)
	}
}

func TestQueriesOfOthersUseUpTheRelayBudget(t *testing.T) {
	s := newScene(t, 3)
	s.Env.SetPlainAcks(1)
	for ltime := range uint64(20) {
		m := eventbus.QueryMessage{LTime: 1 + ltime, Name: []byte("q"), Payload: make([]byte, 900), Timeout: time.Second}
		testutil.Want(t, "error", s.qs.OnMessage(s.Now, eventbus.AppendQuery(nil, &m)), nil)
	}
	s.qs.Start(s.Now, 1, &eventbus.QueryParams{})
	s.run(time.Second)
	testutil.WantList(t, "delay of the local query", s.Times("release"), 200*time.Millisecond)
}

func TestDirectQueryIsGossipedOnceIfItsAckIsMissing(t *testing.T) {
	s := newScene(t, 3)
	_, err := s.qs.Start(s.Now, 1, &eventbus.QueryParams{Name: "\x00"})
	testutil.Want(t, "invalid query", err != nil, true)
	testutil.Want(t, "invalid query: Running", s.qs.Running(), 0)
	testutil.Want(t, "invalid query: effects", s.Did(), "")
	s.qs.Start(s.Now, 1, &eventbus.QueryParams{Nodes: []string{"m1"}})
	testutil.Want(t, "gossiped at first", s.Gossip.Len(spread.Queries), 0)
	s.run(time.Second)
	testutil.WantList(t, "packet @1", s.Times("packet @1"), 0, 200*time.Millisecond, 400*time.Millisecond, 600*time.Millisecond)
	testutil.Want(t, "Queries", s.Gossip.Len(spread.Queries), 1)
	testutil.Want(t, "Repeated", s.qs.Stats().Repeated, 3)
	s.Gossip.DropExpired(s.Now.Add(time.Minute))
	testutil.Want(t, "gossip after its timeout", s.Gossip.Len(spread.Queries), 0)
}

func TestClockOfDirectQueriesIsGossipedRarely(t *testing.T) {
	for _, tt := range []struct{ members, plain, want int }{{2, 0, 1}, {2, 1, 18}, {1, 1, 0}} {
		s := newScene(t, tt.members)
		s.Env.SetPlainAcks(uint64(tt.plain))
		for range 70 {
			s.qs.Start(s.Now, 1, &eventbus.QueryParams{Nodes: []string{"m0"}})
			s.Wait(time.Second / 4)
		}
		testutil.Want(t, fmt.Sprint(tt), s.Gossip.Len(spread.Queries), tt.want)
	}
}
