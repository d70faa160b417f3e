package delivery_test

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
)

func TestAgeOfAnEventIncludesItsTimeInTransit(t *testing.T) {
	peer := parttest.New(2)
	peer.Events.OnMessage(peer.Now, message(1, "a", false), 0)
	type age struct{ least, most time.Duration }
	for want, arrive := range map[age]func(*parttest.Parts){
		{least: 2 * time.Second, most: 3 * time.Second}: func(p *parttest.Parts) {
			p.Events.OnMessage(p.Now, message(1, "a", false), time.Second)
			p.Wait(2 * time.Second)
			p.Events.ReleaseStartupBuffer(p.Now)
		},
		{least: 0, most: 4 * time.Second}: func(p *parttest.Parts) {
			slots := []*wire.EventSlot{{LTime: 1, Events: []wire.SlotEvent{{Name: "a", Age: 1}}}}
			p.Events.Merge(p.Now, slots, 2, delivery.MergeOptions{Transit: 4 * time.Second})
		},
		{least: 0, most: 5 * time.Second}: func(p *parttest.Parts) {
			p.Events.FollowClock(2)
			reply, _, _ := peer.Events.FetchReply(peer.Now, p.Events.FetchRequest(eventbus.FetchRequest{}))
			p.Events.MergeFetched(p.Now, reply, 5*time.Second)
		},
	} {
		p := parttest.New(2, func(c *env.Settings) { c.EventHold = time.Minute })
		arrive(p)
		least, most := p.Events.Age(p.Now, &eventbus.Event{LTime: 1, Name: "a"})
		testutil.Want(t, "age", age{least, most}, want)
	}
}

// The local event gets a new Lamport time during the same merge.
func TestAgeIncludesTheTransitOfAPushPullThatSettlesEarlyEvents(t *testing.T) {
	p := parttest.New(1)
	testutil.Require(t, p.Events.Accept(p.Now, eventbus.PendingEvent{Name: "early"}))
	p.Events.SendPending(p.Now)
	p.Join(1, 1)
	const clock = 2 * eventbus.ReplaySlots
	slots := []*wire.EventSlot{{LTime: clock - 1, Events: []wire.SlotEvent{{Name: "a", Age: 1}}}}
	p.Events.FollowClock(clock)
	p.Events.Merge(p.Now, slots, clock, delivery.MergeOptions{Transit: 4 * time.Second})
	_, most := p.Events.Age(p.Now, &eventbus.Event{LTime: clock - 1, Name: "a"})
	testutil.Want(t, "the highest age", most, 4*time.Second)
}

func TestStepOfTheWallClockWidensOnlyEarlierAges(t *testing.T) {
	p := parttest.New(2)
	p.Events.OnMessage(p.Now, message(1, "a", false), 0)
	p.Events.StepWallClock(time.Hour)
	p.Events.OnMessage(p.Now, message(2, "a", false), 0)
	for ltime, wantMost := range map[uint64]time.Duration{1: time.Hour, 2: 0} {
		least, most := p.Events.Age(p.Now, &eventbus.Event{LTime: ltime, Name: "a"})
		testutil.Want(t, fmt.Sprint("least age of event ", ltime), least, 0)
		testutil.Want(t, fmt.Sprint("greatest age of event ", ltime), most, wantMost)
	}
}

func TestEachEventOfAPushPullKeepsItsOwnAge(t *testing.T) {
	p := parttest.New(2)
	p.Env.MarkSynced()
	p.Wait(time.Hour)
	events := []wire.SlotEvent{{Name: "a", MinAge: 2001, MaxAge: 9001}, {Name: "b", Age: 5001}}
	p.Events.Merge(p.Now, []*wire.EventSlot{{LTime: 1, Events: events}}, 2, delivery.MergeOptions{})
	for name, want := range map[string][2]time.Duration{"a": {2 * time.Second, 9 * time.Second}, "b": {5 * time.Second, 5 * time.Second}} {
		least, most := p.Events.Age(p.Now, &eventbus.Event{LTime: 1, Name: name})
		testutil.Want(t, "age of "+name, [2]time.Duration{least, most}, want)
	}
}
