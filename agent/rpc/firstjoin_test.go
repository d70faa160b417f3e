package rpc

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/eventbus"
	"serf/sim/testutil"
)

const slowLookup = 700 * time.Millisecond

// slowResolver delays each lookup by slowLookup.
type slowResolver struct{ agent.Resolver }

func (r slowResolver) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	if err := await(ctx, nil, slowLookup); err != nil {
		return nil, err
	}
	return r.Resolver.LookupNetIP(ctx, network, host)
}

// boot starts member i, which joins n0 in the background, and connects a client to it.
func boot(t *testing.T, w *agenttest.World, i int) (*agent.Agent, *Client) {
	cfg := w.Config(i)
	cfg.Seeds, cfg.Resolver = []string{"n0"}, slowResolver{cfg.Resolver}
	a, err := agent.Start(cfg)
	testutil.Require(t, err)
	go func() { _, _ = a.JoinRetry(t.Context(), cfg.Seeds, 0) }()
	ours, theirs := net.Pipe()
	go newConn(NewServer(ForAgent(a), ServerConfig{}), theirs, 1).serve()
	c := newClient(ours, a.Name(), TimeoutDefault)
	t.Cleanup(func() {
		_ = c.Close()
		_ = a.Shutdown()
		w.Pass(time.Minute)
	})
	testutil.Require(t, c.login(t.Context(), Options{}))
	return a, c
}

func TestEqualEventsOfBootingHostsAllArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 1)
		for i := 1; i <= 3; i++ {
			_, c := boot(t, w, i)
			testutil.Require(t, c.UserEvent(t.Context(), "refresh", nil, false))
			w.Pass(time.Minute)
		}
		testutil.Want(t, "events", len(w.Agents[0].RecentEvents()), 3)
	})
}

func TestQueriesOfBootingHostsAllArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 1)
		for i := 1; i <= 3; i++ {
			_, c := boot(t, w, i)
			testutil.Want(t, "acks", countAcks(t, c, "load"), i+1)
		}
	})
}

// "serf reachability" compares the acks with the members that it has read before its ping.
func TestPingDoesNotWaitForTheFirstJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c := boot(t, agenttest.Cluster(t, 1), 1)
		start := time.Now()
		_, err := c.Query(t.Context(), QueryParams{Name: eventbus.QueryPing, Ack: true})
		testutil.Require(t, err)
		testutil.Want(t, "wait", time.Since(start), 0)
	})
}

func countAcks(t *testing.T, c *Client, query string) int {
	answers, err := c.Query(t.Context(), QueryParams{Name: query, Ack: true})
	testutil.Require(t, err)
	for n := 0; ; n++ {
		if _, err := answers.Next(t.Context()); err != nil {
			return n
		}
	}
}

// The cluster still gossips to an agent that restarts quickly. That agent lists a member before it
// knows the Lamport time of the events.
func TestGossipDoesNotEndTheWaitForTheFirstJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 2)
		for run := range 3 {
			a, c := boot(t, w, 2)
			go func() { _ = w.Agents[1].SetTags(t.Context(), map[string]string{"load": fmt.Sprint(run)}) }()
			testutil.Require(t, c.UserEvent(t.Context(), "refresh", nil, false))
			w.Pass(time.Minute)
			testutil.Require(t, a.Shutdown())
		}
		testutil.Want(t, "events", len(w.Agents[0].RecentEvents()), 3)
	})
}

func TestForceLeaveFailsDuringTheFirstJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := agenttest.Cluster(t, 2)
		w.Crash(1)
		w.Pass(time.Minute)
		_, c := boot(t, w, 2)
		testutil.Want(t, "an early request fails", c.ForceLeave(t.Context(), "n1", false) != nil, true)
		w.Pass(time.Second)
		testutil.Require(t, c.ForceLeave(t.Context(), "n1", false))
		testutil.Want(t, "status of n1", w.Agents[0].Members()[1].Status, eventbus.StatusLeft)
	})
}
