package spread_test

import (
	"errors"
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

func TestUnicastsLeaveWhenTheyAreDue(t *testing.T) {
	p := parttest.New(2)
	for _, delay := range []time.Duration{2, 1, 3} {
		p.Gossip.SendAfter(p.Now, delay*time.Second, parttest.Addr(int(delay)), []byte{1}, delay == 3)
	}
	p.Gossip.Hold(p.Now, 0, []byte{1})
	p.Run(time.Minute, func() int64 { return env.Never })
	testutil.Want(t, "times", fmt.Sprint(p.Times("")), "[0s 1s 2s 3s]")
	testutil.Want(t, "messages", p.Did()+p.Counted(), "release, packet @1, packet @2, stream @3")
	p.Node.Err = errors.New("busy")
	p.Gossip.Send(p.Now, parttest.Addr(1), []byte{1}, true)
	p.Gossip.Send(p.Now, parttest.Addr(1), []byte{1}, false)
	p.Gossip.Ping(p.Now, "m1", parttest.Addr(1))
	testutil.Want(t, "failures", p.Did()+p.Counted(), "SendsFailed×3")
}

func TestRelayBacklogAddsUpToALimit(t *testing.T) {
	for nodes, want := range map[int]string{3: "1.6s", 0: "4.8s"} {
		p := parttest.New(2, func(c *env.Settings) { c.GossipNodes = nodes })
		at := int64(time.Hour)
		p.Gossip.ChargeRelay(at, 1400)
		p.Gossip.ChargeRelay(at, 1400)
		testutil.Want(t, "backlog", p.Gossip.RelayBacklog(at).String(), want)
		p.Gossip.ChargeRelay(at, 1<<20)
		testutil.Want(t, "longest backlog", p.Gossip.RelayBacklog(at), 2*spread.RelayBurst)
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

func TestEarliestMessageSetsTheDeadline(t *testing.T) {
	later := func(p *parttest.Parts, delay time.Duration) {
		p.Gossip.SendAfter(p.Now, delay, parttest.Addr(1), []byte{1}, false)
	}
	for what, tt := range map[string]struct {
		queue func(*parttest.Parts)
		want  int64
	}{
		"unicasts":  {func(p *parttest.Parts) { later(p, 2); later(p, 1); later(p, 3) }, 1},
		"own":       {func(p *parttest.Parts) { p.Gossip.Track(p.Now, spread.Intents, nil) }, 0},
		"forwarded": {func(p *parttest.Parts) { p.Gossip.PushOnce(p.Now, spread.Intents, nil) }, 0},
		"overdue":   {func(p *parttest.Parts) { later(p, 1); p.Wait(5); p.Gossip.Push(p.Now, spread.Intents, nil) }, 1},
	} {
		p := parttest.New(2)
		p.Node.IsRepaired = true
		tt.queue(p)
		testutil.Want(t, what, p.Gossip.Deadline(), tt.want)
	}
}
