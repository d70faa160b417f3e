package spread_test

import (
	"errors"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
)

func TestUnicastsLeaveWhenTheyAreDue(t *testing.T) {
	p := parttest.New(2)
	for _, delay := range []time.Duration{2, 1, 3} {
		p.Gossip.SendAfter(p.Now, delay*time.Second, parttest.Addr(int(delay)), []byte{1}, delay == 3)
	}
	p.Gossip.Hold(p.Now, 0, []byte{1})
	p.Run(time.Minute, func() int64 { return env.Never })
	testutil.WantList(t, "times", p.Times(""), 0, time.Second, 2*time.Second, 3*time.Second)
	testutil.Want(t, "messages: effects", p.Did(), "release, packet @1, packet @2, stream @3")
	testutil.Want(t, "messages: counters", p.Counted(), "")
	p.Node.Err = errors.New("busy")
	p.Gossip.Send(p.Now, parttest.Addr(1), []byte{1}, true)
	p.Gossip.Send(p.Now, parttest.Addr(1), []byte{1}, false)
	p.Gossip.Ping(p.Now, "m1", parttest.Addr(1))
	testutil.Want(t, "failures: effects", p.Did(), "")
	testutil.Want(t, "failures: counters", p.Counted(), "SendsFailed×3")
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

func TestStopSendsDelayedMessages(t *testing.T) {
	p := parttest.New(2)
	p.Gossip.Hold(p.Now, 0, []byte{1})
	p.Gossip.Ping(p.Now, "m1", parttest.Addr(1))
	p.Gossip.SendAfter(p.Now, time.Second, parttest.Addr(2), []byte{1}, false)
	p.Gossip.Stop(p.Now)
	testutil.Want(t, "effects", p.Did(), "packet @2")
}
