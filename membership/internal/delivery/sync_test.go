package delivery_test

import (
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/wire"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

func TestEventsOfAPushPullAreCounted(t *testing.T) {
	p := parttest.New(2)
	p.Env.MarkSynced()
	events := []wire.SlotEvent{{Name: "a"}, {Name: "a"}, {Payload: make([]byte, eventbus.UserBytesMax+1)}}
	p.Events.Merge(p.Now, []*wire.EventSlot{{LTime: 1, Events: events}}, 2, delivery.MergeOptions{})
	p.Events.MergeFetched(p.Now, []byte{1}, 0)
	testutil.Want(t, "counters", p.Counted(), "MessageMalformed StateEventNews StateEventFailed")
	testutil.Want(t, "effects", p.Did(), "user a, log dropped")
}

func TestSetBackClockReleasesAndReplacesNothing(t *testing.T) {
	const far = 1 << 40
	p := parttest.New(2, func(c *env.Settings) { c.Recovered, c.EventOrderWait = new(snapshot.Recovered), time.Minute })
	p.Events.FollowClock(far)
	p.Events.OnMessage(p.Now, message(far, "a", true), 0)
	p.Events.EndReorderWait(p.Now.Add(time.Minute))
	p.Events.OnMessage(p.Now, message(far+2, "b", false), 0)
	p.Forget()
	p.Events.FollowClock(5)
	p.Events.FollowClock(5)
	p.Events.OnMessage(p.Now, message(6, "c", false), 0)
	p.Events.OnMessage(p.Now, message(5, "a", true), 0)
	testutil.Want(t, "effects", p.Did(), "record event clock 0, user b, record event 5, record event 5, record event clock 5, user a, "+
		"record event 6, record event 6, record event clock 6, user c")
}

func TestEachReportHasOnlyTheNewlyMissedEvents(t *testing.T) {
	p := parttest.New(2)
	for _, step := range []struct {
		ltime uint64
		want  string
	}{{4, "missed at least 3 "}, {7, "missed at least 2 "}} {
		p.Events.OnMessage(p.Now, message(step.ltime, "a", false), 0)
		p.Events.ReportMissed(step.ltime)
		p.Events.ReportMissed(step.ltime)
		testutil.Want(t, "effects", p.Did(), "user a, log missed")
		testutil.Want(t, "text", p.Notice.Err.Error()[:len(step.want)], step.want)
	}
}

func TestEventsOfAPushPullKeepTheirOwnFlags(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.UserCoalescePeriod, c.UserQuiescentPeriod = time.Hour, time.Hour })
	p.Env.MarkSynced()
	p.Events.OnMessage(p.Now, message(1, "known", false), 0)
	p.Events.Merge(p.Now, []*wire.EventSlot{
		{LTime: 3, Events: []wire.SlotEvent{{Name: "b", Coalesce: true}, {Name: "a"}}},
		{LTime: 1, Events: []wire.SlotEvent{{Name: "known"}, {Name: "a"}}},
		{LTime: 2, Events: []wire.SlotEvent{{Name: "b", Coalesce: true}}},
	}, 4, delivery.MergeOptions{})
	p.Events.Flush()
	testutil.Want(t, "deliveries of known", len(p.Times("user known")), 1)
	testutil.Want(t, "deliveries of a", len(p.Times("user a")), 2)
	testutil.Want(t, "deliveries of b", len(p.Times("user b")), 1)
}
