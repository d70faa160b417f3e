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
		"record event 6, record event clock 6, user c")
}
