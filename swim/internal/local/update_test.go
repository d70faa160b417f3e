package local_test

import (
	"fmt"
	"testing"
	"time"

	"serf/broadcast"
	"serf/sim/testutil"
	"serf/swim/internal/parttest"
)

func TestPendingMetadataIsReportedAfterItsReplacement(t *testing.T) {
	for what, replace := range map[string]func(*parttest.Parts){
		"address": func(p *parttest.Parts) { p.Announcer.SetAddr(parttest.Info(9).Addr) },
		"absence": func(p *parttest.Parts) { p.Announcer.RestartGossip() },
	} {
		for pending, want := range map[bool]string{false: "", true: "broadcast m0"} {
			p := parttest.New(2)
			if pending {
				p.Announcer.SetMeta([]byte("x"))
			}
			replace(p)
			p.Announcer.NotifyBroadcasts()
			testutil.Want(t, what+": reports before the broadcast", len(p.Times("broadcast m0", 0)), 0)
			p.Did()
			testutil.Want(t, what+": broadcasts", p.Broadcasts(), "alive")
			p.Announcer.NotifyBroadcasts()
			testutil.Want(t, what+": reports after it", p.Did(), want)
		}
	}
}

func TestAbsenceDropsBroadcastsExceptTheOwnLeave(t *testing.T) {
	p := parttest.New(3)
	p.Judge.Suspect(1, 1)
	p.Announcer.RestartGossip()
	testutil.Want(t, "broadcasts", p.Broadcasts(), "alive")
	p.Env.Leave()
	p.Judge.Depart(0, 1)
	p.Announcer.RestartGossip()
	p.Announcer.NotifyBroadcasts()
	testutil.Want(t, "before the leave is sent", p.Did(), "leave m0")
	testutil.Want(t, "broadcasts after the leave", p.Broadcasts(), "dead")
	p.Announcer.NotifyBroadcasts()
	testutil.Want(t, "after it", p.Did(), "left m0")
}

func TestQuickUpdateWaitsForARoundIfItIsForwarded(t *testing.T) {
	for _, tt := range []struct {
		members uint32
		ticks   bool
		after   time.Duration
		waits   bool
	}{{2, false, 0, true}, {2, false, time.Second, false}, {2, true, 0, false}, {1, false, 0, false}} {
		p := parttest.New(tt.members, func(c *parttest.Config) { c.Local.GossipInterval, c.Gossip.Ticks = time.Second, tt.ticks })
		p.Announcer.SetMeta([]byte("a"))
		p.Broadcasts()
		p.Wait(tt.after)
		p.Announcer.SetMeta([]byte("b"))
		unsent, _ := p.Queue.UnsentSize()
		testutil.Want(t, fmt.Sprint(tt), unsent == 0, tt.waits)
	}
}

func TestOversizedUpdateIsCounted(t *testing.T) {
	p := parttest.New(2)
	p.Announcer.SetMeta(make([]byte, broadcast.DefaultMessageBytesMax))
	testutil.Want(t, "counters", p.Counted(), "AliveApplied BroadcastRefused")
	testutil.Want(t, "broadcasts", p.Broadcasts(), "")
}

func TestEachUpdateIsReportedOnce(t *testing.T) {
	p := parttest.New(2)
	for _, meta := range []string{"a", "b"} {
		p.Announcer.SetMeta([]byte(meta))
		p.Broadcasts()
		p.Announcer.NotifyBroadcasts()
		testutil.Want(t, "after the update", p.Did(), "broadcast m0, update m0")
		p.Announcer.RestartGossip()
		p.Broadcasts()
		p.Announcer.NotifyBroadcasts()
		testutil.Want(t, "after a repetition", p.Did(), "")
	}
}
