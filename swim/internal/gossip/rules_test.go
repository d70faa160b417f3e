package gossip_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/broadcast"
	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/wire"
)

func userMessage(size int) []byte { return bytes.Repeat([]byte{byte(wire.TypeUser)}, size) }

// attach returns parts of two members, and a queue of the application.
func attach(mult int) (*parttest.Parts, *broadcast.Queue) {
	p, q := parttest.New(2), broadcast.New(broadcast.Config{RetransmitMult: mult})
	p.Send.Attach(q)
	p.Wait(time.Minute)
	return p, q
}

func TestBroadcastIsRepeatedOncePerIntervalUntilItsLimit(t *testing.T) {
	p, q := attach(4)
	q.Push("", userMessage(1), false)
	p.Send.Arm()
	p.Run(300 * time.Millisecond)
	q.Push("", userMessage(1), false)
	p.Send.Arm()
	p.Run(time.Minute)
	testutil.Want(t, "packets", fmt.Sprint(p.Times("to m1", time.Minute)), "[0s 200ms 300ms 400ms 600ms 800ms]")
	testutil.Want(t, "counters", p.Counted(), "GossipRounds×6 GossipPackets×6")
}

func TestForwardingIsLimitedByFullAndByPartlyFilledPackets(t *testing.T) {
	for _, tt := range []struct{ size, first, later int }{{1398, 200, 200}, {1, 52, 20}} {
		p, q := attach(0)
		for _, want := range []int{tt.first, tt.later} {
			for range 1000 {
				q.Push("", userMessage(tt.size), false)
				p.Send.Arm()
				p.Run(time.Millisecond)
			}
			if got := strings.Count(p.Did(), "to m1"); got < want-1 || got > want+9 {
				t.Errorf("%d packets in a second for messages of %d bytes, want about %d", got, tt.size, want)
			}
		}
	}
}

func TestRoundsDoNotLiftTheLimitOfForwarding(t *testing.T) {
	p, q := attach(0)
	repeated := broadcast.New(broadcast.Config{RetransmitMult: 1000})
	p.Send.Attach(repeated)
	for range 400 { // for 100 rounds per second
		repeated.PushRepeated("", userMessage(1398), false)
	}
	for range 1000 {
		q.Push("", userMessage(1), false)
		p.Send.Arm()
		p.Run(time.Millisecond)
	}
	if got := strings.Count(p.Did(), "user+user to m1"); got < 45 || got > 55 {
		t.Errorf("%d packets with new broadcasts in a second, want about 50", got)
	}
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

func TestOnlyNewsWithoutLossIsRelayedOnce(t *testing.T) {
	p := parttest.New(3)
	copies := func(refutation bool) int {
		p.Send.RelayAlive(parttest.Info(1), 2, refutation)
		p.Send.Arm()
		p.Run(time.Minute)
		return strings.Count(p.Did(), "alive to")
	}
	testutil.Want(t, "without digests", copies(false), 4)
	p.Send.SetRepaired(true)
	testutil.Want(t, "with digests", copies(false), 2)
	testutil.Want(t, "refutation", copies(true), 4)
	p.Send.NoteAck(true)
	for range 8 {
		testutil.Want(t, "after a late ack", copies(false), 4)
		p.Send.NoteAck(false)
	}
	for range 2 {
		testutil.Want(t, "after 8 timely acks", copies(false), 2)
		p.Send.NoteAck(false)
	}
	p.Send.NoteAck(true)
	for range 20 {
		p.Send.Push("", userMessage(1), false)
	}
	testutil.Want(t, "with loss and a long queue", p.Send.RelaysOnce(p.Queue), true)

	p = parttest.New(3, func(c *parttest.Config) { c.Gossip.Interval = 0 })
	p.Send.SetRepaired(true)
	testutil.Want(t, "without forwarding", p.Send.Repaired(), false)
}

func TestAddedMessageMustFitIntoThePacket(t *testing.T) {
	p := parttest.New(2)
	e := p.Env.Out.PacketTo(parttest.Info(1))
	for _, size := range []int{0, 1000, 397, 396} {
		p.Send.AddMessage(e, userMessage(size))
	}
	testutil.Want(t, "messages", fmt.Sprint(e.Batch.Sizes), "[1000 396]")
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

func TestOversizedBroadcastIsCounted(t *testing.T) {
	for _, once := range []bool{false, true} {
		p, info := parttest.New(3), parttest.Info(1)
		info.Meta = make([]byte, broadcast.DefaultMessageBytesMax)
		p.Send.SetRepaired(once)
		p.Send.RelayAlive(info, 2, false)
		testutil.Want(t, "counters and broadcasts", p.Counted()+"; "+p.Broadcasts(), "BroadcastRefused; ")
	}
}

func TestUnblockStartsNoRoundWithoutATarget(t *testing.T) {
	p := parttest.New(1, func(c *parttest.Config) { c.Gossip.Ticks = true })
	p.Send.Push("", userMessage(1), false)
	p.Send.Block()
	p.Send.Unblock()
	testutil.Want(t, "counters", p.Counted(), "")
}
