package delivery_test

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
)

func send(p *parttest.Parts, count int) {
	for range count {
		p.Events.Accept(p.Now, eventbus.PendingEvent{Name: "own"})
	}
	p.Events.SendPending(p.Now)
}

func TestLocalEventsAreReportedIfNoPeerMayHaveThem(t *testing.T) {
	for _, tt := range []struct {
		what  string
		after func(p *parttest.Parts, sent []byte)

		counters, effects string
	}{
		{"no sign", func(*parttest.Parts, []byte) {}, "EventLost×2", "log unsent"},
		{"ack", func(p *parttest.Parts, _ []byte) { p.Events.OnAck(p.Now) }, "EventLost×2", "log unsent"},
		{"ack of HashiCorp Serf", func(p *parttest.Parts, _ []byte) { p.Events.OnPlainAck() }, "", ""},
		{"echo of one", func(p *parttest.Parts, sent []byte) { p.Events.OnMessage(p.Now, sent, 0) }, "EventLost", "log unsent"},
		{"ack, far behind", func(p *parttest.Parts, _ []byte) { p.Events.FollowClock(20000); p.Events.OnAck(p.Now) }, "EventLost×2", "log unsent"},
		{"unsent", func(p *parttest.Parts, _ []byte) { p.Events.DropUnsent(); p.Events.DropUnsent() }, "EventLost×2", "log unsent"},
		{"unsent after gossiped ones", func(p *parttest.Parts, _ []byte) {
			p.Gossiped(spread.Events)
			p.Events.Accept(p.Now, eventbus.PendingEvent{Name: "own"})
			p.Events.DropUnsent()
		}, "EventLost×3", "log unsent, log unsent"},
	} {
		p := parttest.New(2)
		send(p, 2)
		p.Forget()
		tt.after(p, message(1, "own", false))
		p.Events.CountUnheard("")
		p.Events.CountUnheard("")
		testutil.Want(t, tt.what+": counters", p.Counted(), tt.counters)
		testutil.Want(t, tt.what+": effects", p.Did(), tt.effects)
	}
}

func TestLoneMemberGossipsFewEventsAfterContact(t *testing.T) {
	for synced, want := range map[bool]int{false: eventbus.InFlightMax, true: 0} {
		p := parttest.New(1)
		if synced {
			p.Env.MarkSynced()
		}
		send(p, 400)
		testutil.Want(t, "queued before contact", p.Gossip.Len(spread.Events), 0)
		p.Events.OnAck(p.Now)
		testutil.Want(t, "queued", p.Gossip.Len(spread.Events), want)
		testutil.Want(t, "pending", p.Events.Pending(), 0)
		testutil.Want(t, "counters", p.Counted(), "EventUnheard×400")
	}
}

func TestFullPacerRejectsAndCountsEvents(t *testing.T) {
	p := parttest.New(2)
	for count := testutil.LoopLimit(t, 100_000); p.Events.Accept(p.Now, eventbus.PendingEvent{Payload: make([]byte, 450)}) == nil; count() {
	}
	testutil.Want(t, "counters", p.Counted(), "EventRefused")
}

func TestLocalEventNamesItsPredecessorOnlyWhileThatMayBeOnItsWay(t *testing.T) {
	for pause, want := range map[time.Duration]bool{time.Second - 1: true, time.Second: false} {
		p := parttest.New(2, func(c *env.Settings) { c.EventOrderWait = time.Second })
		send(p, 1)
		p.Gossiped(spread.Events)
		p.Wait(pause)
		send(p, 1)
		m, _ := eventbus.DecodeUser(p.Gossiped(spread.Events)[0])
		testutil.Want(t, fmt.Sprint("named after ", pause), m.After != 0, want)
		testutil.Want(t, "local deliveries", p.Did(), "user own, user own")
	}
}

func TestEventOfALeaveIsReportedUnlessAPeerKnowsOfTheLeave(t *testing.T) {
	for isKnown, want := range map[bool]string{true: "", false: "EventLost"} {
		p := parttest.New(2)
		p.Env.SetState(env.Leaving)
		if isKnown {
			p.Events.OnLeaveEchoed()
		}
		send(p, 1)
		p.Events.CountUnheard("")
		testutil.Want(t, "counters", p.Counted(), want)
	}
}

func TestStopReportsUnsentEventsAndDeliversMemberEvents(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.CoalescePeriod, c.QuiescentPeriod = time.Hour, time.Hour })
	p.Events.PushMember(p.Now, eventbus.Change{Type: eventbus.MemberUpdate, Member: p.Table.Member("m1")})
	p.Events.Accept(p.Now, eventbus.PendingEvent{Name: "own"})
	p.Events.Stop(p.Now)
	testutil.Want(t, "counters", p.Counted(), "EventLost")
	testutil.Want(t, "effects", p.Did(), "log unsent, member-update")
}
