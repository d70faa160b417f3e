package spread_test

import (
	"fmt"
	"math"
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
	for size, want := range map[int]string{1395: "false false 3 ", 1396: "true true 0 MessageTooLarge×2log dropped, log dropped"} {
		m := make([]byte, size)
		p.Gossip.Push(p.Now, spread.Events, m)
		p.Gossip.PushOnce(p.Now, spread.Events, m)
		_, err := p.Gossip.Track(p.Now, spread.Events, m)
		testutil.Want(t, "in flight", p.Gossip.InFlight(spread.Events) == 1, err == nil)
		testutil.Want(t, "result", fmt.Sprint(p.Gossip.Check(m) != nil, err != nil, len(p.Gossiped(spread.Events)), " ", p.Counted(), p.Did()), want)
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
	for _, want := range []string{"1 4 1", "1 3 1", "1 3 0", "1 2 0"} {
		p.Gossip.DropExpired(p.Now)
		testutil.Want(t, fmt.Sprint("queued at ", p.At()), fmt.Sprint(p.Gossip.Len(spread.Intents), p.Gossip.Len(spread.Queries), p.Gossip.Len(spread.Events)), want)
		p.Wait(7 * time.Second)
	}
}

func TestQueueDepthFollowsTheClusterSize(t *testing.T) {
	for members, want := range map[int]string{1: "5 QueueWarnings×2 QueuePruned×7", 4: "8 QueueWarnings×2 QueuePruned×4"} {
		p := parttest.New(members, func(c *env.Settings) {
			c.MinQueueDepth, c.MaxQueueDepth, c.QueueDepthWarning, c.QueueCheckInterval = 5, 1, 3, 6*time.Second
		})
		for range 12 {
			p.Gossip.Push(p.Now, spread.Intents, nil)
			p.Wait(time.Second)
		}
		testutil.Want(t, "queue", fmt.Sprint(p.Gossip.Len(spread.Intents), " ", p.Counted()), want)
		testutil.Want(t, "warnings", fmt.Sprint(p.Times("log depth")), "[2s 8s]")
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
