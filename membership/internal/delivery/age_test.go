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
	for want, arrive := range map[string]func(*parttest.Parts){
		"2s 3s": func(p *parttest.Parts) {
			p.Events.OnMessage(p.Now, message(1, "a", false), time.Second)
			p.Wait(2 * time.Second)
			p.Events.ReleaseStartupBuffer(p.Now)
		},
		"0s 4s": func(p *parttest.Parts) {
			slots := []*wire.EventSlot{{LTime: 1, Events: []wire.SlotEvent{{Name: "a", Age: 1}}}}
			p.Events.Merge(p.Now, slots, 2, delivery.MergeOptions{Transit: 4 * time.Second})
		},
		"0s 5s": func(p *parttest.Parts) {
			p.Events.FollowClock(2)
			reply, _, _ := peer.Events.FetchReply(peer.Now, p.Events.FetchRequest(eventbus.FetchRequest{}))
			p.Events.MergeFetched(p.Now, reply, 5*time.Second)
		},
	} {
		p := parttest.New(2, func(c *env.Settings) { c.EventHold = time.Minute })
		arrive(p)
		testutil.Want(t, "age", fmt.Sprint(p.Events.Age(p.Now, &eventbus.Event{LTime: 1, Name: "a"})), want)
	}
}

func TestStepOfTheWallClockWidensOnlyEarlierAges(t *testing.T) {
	p := parttest.New(2)
	p.Events.OnMessage(p.Now, message(1, "a", false), 0)
	p.Events.StepWallClock(time.Hour)
	p.Events.OnMessage(p.Now, message(2, "a", false), 0)
	for ltime, want := range map[uint64]string{1: "0s 1h0m0s", 2: "0s 0s"} {
		testutil.Want(t, fmt.Sprint("age of event ", ltime), fmt.Sprint(p.Events.Age(p.Now, &eventbus.Event{LTime: ltime, Name: "a"})), want)
	}
}
