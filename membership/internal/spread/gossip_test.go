package spread_test

import (
	"math"
	"net/netip"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
)

func TestMessageMustFitIntoAPacket(t *testing.T) {
	p := parttest.New(2)
	p.Node.IsRepaired = true
	for size, want := range map[int]struct {
		rejected          bool
		gossiped          int
		counters, effects string
	}{
		1395: {gossiped: 3},
		1396: {rejected: true, counters: "MessageTooLarge×2", effects: "log dropped, log dropped"},
	} {
		m := make([]byte, size)
		p.Gossip.Push(p.Now, spread.Events, m)
		p.Gossip.PushOnce(p.Now, spread.Events, m)
		_, err := p.Gossip.Track(p.Now, spread.Events, m)
		testutil.Want(t, "in flight", p.Gossip.InFlight(spread.Events) == 1, err == nil)
		testutil.Want(t, "rejected by Check", p.Gossip.Check(m) != nil, want.rejected)
		testutil.Want(t, "rejected by Track", err != nil, want.rejected)
		testutil.Want(t, "gossiped", len(p.Gossiped(spread.Events)), want.gossiped)
		testutil.Want(t, "counters", p.Counted(), want.counters)
		testutil.Want(t, "effects", p.Did(), want.effects)
		p.Gossip.NextSent()
	}
}

func TestBroadcastsExpireInTheirOrder(t *testing.T) {
	p := parttest.New(2)
	p.Gossip.PushFor(p.Now, spread.Queries, nil, 2*time.Second)
	p.Gossip.PushFor(p.Now, spread.Queries, nil, 20*time.Second)
	p.Gossip.PushFor(p.Now, spread.Queries, nil, math.MaxInt64)
	p.Gossip.Push(p.Now, spread.Intents, nil)
	p.Wait(time.Second)
	p.Gossip.PushFor(p.Now, spread.Queries, nil, math.MaxInt64)
	p.Gossip.Push(p.Now, spread.Events, nil)
	for _, want := range []struct{ queries, events int }{{4, 1}, {3, 1}, {3, 0}, {2, 0}} {
		p.Gossip.DropExpired(p.Now)
		at := time.Duration(p.At()).String()
		testutil.Want(t, "intents at "+at, p.Gossip.Len(spread.Intents), 1)
		testutil.Want(t, "queries at "+at, p.Gossip.Len(spread.Queries), want.queries)
		testutil.Want(t, "events at "+at, p.Gossip.Len(spread.Events), want.events)
		p.Wait(7 * time.Second)
	}
}

func TestQueueDepthFollowsTheClusterSize(t *testing.T) {
	for members, want := range map[int]struct {
		queued   int
		counters string
	}{
		1: {queued: 5, counters: "QueueWarnings×2 QueuePruned×7"},
		4: {queued: 8, counters: "QueueWarnings×2 QueuePruned×4"},
	} {
		p := parttest.New(members, func(c *env.Settings) {
			c.MinQueueDepth, c.MaxQueueDepth, c.QueueDepthWarning, c.QueueCheckInterval = 5, 1, 3, 6*time.Second
		})
		for range 12 {
			p.Gossip.Push(p.Now, spread.Intents, nil)
			p.Wait(time.Second)
		}
		testutil.Want(t, "queued", p.Gossip.Len(spread.Intents), want.queued)
		testutil.Want(t, "counters", p.Counted(), want.counters)
		testutil.WantList(t, "warnings", p.Times("log depth"), 2*time.Second, 8*time.Second)
	}
}

func TestEchoEndsTheRepetitionOnlyWithDigests(t *testing.T) {
	for _, repaired := range []bool{false, true} {
		p := parttest.New(2)
		p.Node.IsRepaired = repaired
		p.Gossip.Track(p.Now, spread.Events, []byte("e"))
		p.SendOnce(spread.Events)
		p.Gossip.OnEcho(spread.Events, []byte("e"))
		testutil.Want(t, "finished", p.Gossip.Len(spread.Events) == 0, repaired)
		p.Gossip.PushOnce(p.Now, spread.Intents, []byte("i"))
		testutil.Want(t, "due", p.Gossip.Deadline(), 0)
		p.SendOnce(spread.Intents)
		testutil.Want(t, "relayed once", p.Gossip.Len(spread.Intents) == 0, repaired)
	}
}

func TestEachQueueWarnsByItself(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.QueueDepthWarning, c.QueueCheckInterval = 2, time.Minute })
	for range 2 {
		for kind, name := range []string{spread.Intents: "Intent", spread.Queries: "Query", spread.Events: "Event"} {
			for range 3 {
				p.Gossip.Push(p.Now, spread.Kind(kind), nil)
			}
			testutil.Want(t, "effects", p.Did(), "log depth")
			testutil.Want(t, "queue", p.Notice.Queue, name)
			testutil.Want(t, "depth", p.Notice.Depth, 2)
			p.Gossip.Clear(spread.Kind(kind))
		}
		p.Wait(time.Minute)
	}
}

func TestOnlyQueriesOfSmallClustersSkipTheirHolders(t *testing.T) {
	peer, m := netip.MustParseAddrPort("10.0.0.1:7946"), []byte("message")
	for name, tt := range map[string]struct {
		members int
		kind    spread.Kind
		copies  int
	}{
		"query among 32": {32, spread.Queries, 0},
		"query among 33": {33, spread.Queries, 1},
		"event":          {3, spread.Events, 1},
	} {
		p := parttest.New(tt.members)
		p.Gossip.PushFor(p.Now, tt.kind, m, time.Minute)
		p.Gossip.NoteHolder(m, peer)
		testutil.Want(t, name, p.SendTo(tt.kind, peer), tt.copies)
	}
}
