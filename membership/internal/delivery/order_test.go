package delivery_test

import (
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/sim/testutil"
)

func TestEventDoesNotWaitForTimesThatCannotArrive(t *testing.T) {
	for what, before := range map[string]func(*parttest.Parts){
		"new member": func(p *parttest.Parts) { p.Events.Merge(p.Now, nil, 100, delivery.MergeOptions{Replay: true}) },
		"ignored": func(p *parttest.Parts) {
			p.Env.MarkSynced()
			p.Events.Merge(p.Now, nil, 100, delivery.MergeOptions{IgnoreOld: true})
		},
		"window": func(*parttest.Parts) {},
	} {
		p := parttest.New(2, func(c *env.Settings) {
			c.EventOrderWait = time.Minute
			if what == "window" {
				c.User.Window = 1
			}
		})
		p.Events.FollowClock(100)
		before(p)
		p.Events.OnMessage(p.Now, message(100, "a", false), 0)
		p.Events.ReportMissed(100)
		testutil.Want(t, what, strings.TrimSuffix(p.Did(), map[bool]string{true: ", log missed"}[what == "window"]), "user a")
	}
}

func TestFetchedEventsDoNotWaitForThoseThatThePeerHasRemoved(t *testing.T) {
	peer := parttest.New(2, func(c *env.Settings) { c.User.Window = 2 })
	for ltime, name := range []string{"a", "b", "c", "d"} {
		peer.Events.OnMessage(peer.Now, message(1+uint64(ltime), name, false), 0)
	}
	p := parttest.New(2, func(c *env.Settings) { c.EventOrderWait = time.Minute })
	p.Events.FollowClock(peer.Events.Time())
	reply, _, _ := peer.Events.FetchReply(peer.Now, p.Events.FetchRequest(eventbus.FetchRequest{}))
	p.Events.MergeFetched(p.Now, reply, 0)
	testutil.Want(t, "delivered", p.Did(), "user c, user d")
}

func TestFirstPushPullReleasesEventsThatWaitForOldOnes(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.EventOrderWait = time.Minute })
	p.Events.OnMessage(p.Now, message(100, "a", false), 0)
	testutil.Want(t, "before", p.Did(), "")
	p.Events.Merge(p.Now, nil, 100, delivery.MergeOptions{})
	testutil.Want(t, "afterwards", p.Did(), "user a")
}

func TestFetchedEventWaitsForOneThatThePeerLacks(t *testing.T) {
	p, peer := parttest.New(2, func(c *env.Settings) { c.EventOrderWait = time.Minute }), parttest.New(2)
	peer.Events.OnMessage(peer.Now, message(2, "b", false), 0)
	p.Events.FollowClock(3)
	reply, _, _ := peer.Events.FetchReply(peer.Now, p.Events.FetchRequest(eventbus.FetchRequest{}))
	p.Events.MergeFetched(p.Now, reply, 0)
	p.Events.OnMessage(p.Now, message(1, "a", false), 0)
	testutil.Want(t, "delivered", p.Did(), "user a, user b")
}
