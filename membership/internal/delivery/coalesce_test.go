package delivery_test

import (
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

func TestEventsAreRecordedBeforeTheyAreDeliveredOrReplaced(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) {
		c.Recovered, c.UserCoalescePeriod, c.UserQuiescentPeriod, c.EventOrderWait = new(snapshot.Recovered), 1, 1, time.Minute
	})
	p.Events.OnMessage(p.Now, message(1, "a", true), 0)
	p.Events.OnMessage(p.Now, message(2, "a", true), 0)
	testutil.Want(t, "replaced in the window", p.Did(), "record event 1, record event clock 1")
	p.Wait(1)
	p.Events.FireCoalescers(p.Now)
	p.Events.Deliver(eventbus.Event{Type: eventbus.Query, Name: "q"})
	testutil.Want(t, "before a query", p.Did(), "record event 2, record event 2, record event clock 2, user a, query q")
	p.Events.OnMessage(p.Now, eventbus.AppendUser(nil, &eventbus.UserMessage{LTime: 1, Name: []byte("a"), Payload: []byte("x"), Coalesce: true}), 0)
	testutil.Want(t, "replaced later: counters", p.Counted(), "EventsReplaced")
	testutil.Want(t, "replaced later: effects", p.Did(), "record event 1, log dropped")
	p.Events.OnMessage(p.Now, message(9, "b", true), 0)
	p.Events.Stop(p.Now)
	testutil.Want(t, "at the stop", p.Did(), "record event 9, record event 9, record event clock 9, user b")
}

func TestWindowsOfBothCoalescersEnd(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) {
		c.CoalescePeriod, c.QuiescentPeriod, c.UserCoalescePeriod, c.UserQuiescentPeriod = time.Second, time.Second, time.Minute, time.Minute
	})
	p.Events.PushMember(p.Now, eventbus.Change{Type: eventbus.MemberUpdate, Member: p.Table.Member("m1")})
	p.Events.OnMessage(p.Now, message(1, "a", true), 0)
	p.Run(time.Hour, func() int64 {
		p.Events.FireCoalescers(p.Now)
		p.Events.DeliverCoalesced()
		return p.Events.Deadline()
	})
	testutil.WantList(t, "deliveries: member-update", p.Times("member-update"), time.Second)
	testutil.WantList(t, "deliveries: user a", p.Times("user a"), 60*time.Second)
}
