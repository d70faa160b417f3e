package leave_test

import (
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
)

func TestLeaveReportsEventsThatOthersMayLack(t *testing.T) {
	for what, want := range map[string]string{"alive": "EventLost", "failed": "EventLost", "left": ""} {
		s := newScene(2, func(c *env.Settings) { c.CoalescePeriod, c.QuiescentPeriod = time.Hour, time.Hour })
		s.sendEvent()
		s.Gossiped(spread.Events)
		s.Gossip.NextSent()
		if what != "alive" {
			s.Depart(1, what == "left")
		}
		s.Forget()
		s.Events.PushMember(s.Now, eventbus.Change{Type: eventbus.MemberUpdate, Member: s.Table.Member("m1")})
		s.l.Start(s.Now, 7, false)
		s.run(time.Minute)
		testutil.Want(t, "other member is "+what, s.Counted(), want)
		testutil.Want(t, "collected events are delivered", len(s.Times("member-update")), 1)
	}
}

// The agent stops when its leave has taken too long.
func TestAbortedLeaveReportsEventsThatOthersMayLack(t *testing.T) {
	for _, leaving := range []bool{true, false} {
		s := newScene(2)
		s.sendEvent()
		s.Gossiped(spread.Events)
		s.Gossip.NextSent()
		s.Forget()
		if leaving {
			s.l.Start(s.Now, 7, false)
		}
		s.l.Stop()
		testutil.Want(t, "counted", s.Counted(), "EventLost")
	}
}

func TestStopReportsABurstThatNoPeerHasFetched(t *testing.T) {
	const burst = 2 * eventbus.InFlightMax
	s := newScene(2)
	s.Node.IsRepaired = true
	s.Depart(1, false)
	for range burst {
		s.sendEvent()
	}
	s.l.Stop()
	s.Events.Stop(s.Now)
	testutil.Want(t, "lost events", s.Env.Stats.EventLost, burst)
}
