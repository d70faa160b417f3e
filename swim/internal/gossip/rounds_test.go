package gossip_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/broadcast"
	"serf/sim/testutil"
	"serf/swim/internal/parttest"
)

func TestBroadcastIsRepeatedOncePerIntervalUntilItsLimit(t *testing.T) {
	p, q := attach(4)
	q.Push("", userMessage(1), false)
	p.Send.Arm()
	p.Run(300 * time.Millisecond)
	q.Push("", userMessage(1), false)
	p.Send.Arm()
	p.Run(time.Minute)
	const ms = time.Millisecond
	testutil.WantList(t, "packets", p.Times("to m1", time.Minute),
		0, 200*ms, 300*ms, 400*ms, 600*ms, 800*ms)
	testutil.Want(t, "counters", p.Counted(), "GossipRounds×6 GossipPackets×6")
}

func TestRoundsSpeedUpWithTheQueueUpToALimit(t *testing.T) {
	for queued, want := range map[int]int{10: 5, 40: 10, 1000: 100} {
		p, q := attach(1000)
		for range queued {
			q.PushRepeated("", userMessage(1398), false)
		}
		p.Send.Arm()
		p.Run(time.Second - 1)
		testutil.Want(t, fmt.Sprint("rounds with ", queued), strings.Count(p.Did(), "to m1"), want)
	}
}

func TestTickThatPassedWhileBlockedStartsARound(t *testing.T) {
	for _, tt := range []struct {
		ticks, blocked, queued bool
		want                   string
	}{{true, true, true, "user to m1"}, {false, true, true, ""}, {true, false, true, ""}, {true, true, false, ""}} {
		p := parttest.New(2, func(c *parttest.Config) { c.Gossip.Ticks = tt.ticks })
		if tt.queued {
			p.Send.Push("", userMessage(1), false)
		}
		if tt.blocked {
			p.Send.Block()
		}
		p.Send.Unblock()
		testutil.Want(t, fmt.Sprint(tt), p.Did(), tt.want)
		testutil.Want(t, "counts a round", p.Counted() != "", tt.want != "")
	}
}

func TestUnblockStartsNoRoundWithoutATarget(t *testing.T) {
	p := parttest.New(1, func(c *parttest.Config) { c.Gossip.Ticks = true })
	p.Send.Push("", userMessage(1), false)
	p.Send.Block()
	p.Send.Unblock()
	testutil.Want(t, "counters", p.Counted(), "")
}

func TestAllAttachedQueuesCount(t *testing.T) {
	p, _ := attach(4)
	var queues []*broadcast.Queue
	for range 2 {
		q := broadcast.New(broadcast.Config{RetransmitMult: 1000})
		p.Send.Attach(q)
		for range 20 {
			q.PushRepeated("", userMessage(1398), false)
		}
		queues = append(queues, q)
	}
	p.Send.Arm()
	p.Run(time.Second - 1)
	testutil.Want(t, "rounds", strings.Count(p.Did(), "to m1"), 10)
	p.Run(10 * time.Millisecond)
	p.Did()
	queues[1].Push("", userMessage(1), false)
	p.Send.Arm()
	p.Run(0)
	testutil.Want(t, "new broadcast of the last queue", p.Did(), "user to m1")
}

func TestRoundGoesToEachTarget(t *testing.T) {
	p := parttest.New(4)
	p.Queue.PushRepeated("", userMessage(1), false)
	p.Send.Fire()
	testutil.Want(t, "packets", p.Did(), "user to m1, user to m2, user to m3")
}

func TestRoundContinuesAfterAHolder(t *testing.T) {
	p, q := parttest.New(3), broadcast.New(broadcast.Config{TransmitMin: 1000})
	p.Send.Attach(q)
	q.PushRepeated("query", userMessage(1), false)
	q.NoteHolder([]byte("query"), p.Table.InfoOf(1).Addr)
	p.Send.Arm()
	p.Run(4*time.Second - 1)
	did := p.Did()
	testutil.Want(t, "packets to the holder", strings.Count(did, "to m1"), 0)
	testutil.Want(t, "packets to the other member", strings.Count(did, "to m2"), 20)
}
