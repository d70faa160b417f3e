package repair_test

import (
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/sim/testutil"
	"serf/swim"
)

func TestEventWaitsForTheFetchOfAnEarlierOne(t *testing.T) {
	ordered := func(c *env.Settings) { c.EventOrderWait = time.Second }
	for what, want := range map[string]struct {
		delivered time.Duration
		expedited []time.Duration
	}{
		"reply":      {delivered: 1500 * time.Millisecond},
		"no reply":   {delivered: 3 * time.Second, expedited: []time.Duration{3 * time.Second}},
		"plain peer": {delivered: time.Second, expedited: []time.Duration{time.Second}},
	} {
		s, peer := newScene(2, ordered), newScene(2)
		peer.receive(1)
		s.ack(1)
		if what == "plain peer" {
			s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: "m1"}})
		}
		s.receive(2)
		s.run(1500 * time.Millisecond)
		peer.Wait(1500 * time.Millisecond)
		if what == "reply" {
			s.finish(peer.replyTo(s), nil)
		}
		s.run(time.Minute)
		testutil.WantList(t, what+": delivered", s.Times("user e2"), want.delivered)
		testutil.WantList(t, what+": expedited", s.Times("expedite 1"), want.expedited...)
	}
}

func TestEachGapIsFetchedBeforeLaterEventsAreDelivered(t *testing.T) {
	s, peer := newScene(2, func(c *env.Settings) { c.EventOrderWait = time.Second }), newScene(2)
	s.ack(1)
	for _, ltime := range []int{2, 4} {
		s.receive(ltime)
		s.run(1500 * time.Millisecond)
		_, back, _ := peer.Events.FetchReply(peer.Now, s.Node.Sent)
		testutil.Want(t, "member to ask in turn", back, "")
		s.finish(peer.replyTo(s), nil) // the peer lacks the earlier event, too
		s.run(8500 * time.Millisecond)
	}
	testutil.WantList(t, "requests", s.Times("request"), time.Second, 11*time.Second)
	testutil.WantList(t, "events", s.Times("user"), 1500*time.Millisecond, 11500*time.Millisecond)
}

func TestEachPartOfAFetchExtendsTheWaitOfLaterEvents(t *testing.T) {
	s := newScene(2, func(c *env.Settings) { c.EventOrderWait = time.Second })
	s.ack(1)
	s.receive(9)
	s.run(2500 * time.Millisecond)
	s.finish(s.partUpTo(eventbus.EventKey{LTime: 5}), nil)
	s.run(time.Minute)
	testutil.WantList(t, "delivery", s.Times("user e9"), 4500*time.Millisecond)
}

func TestMemberWithoutAPushPullNeitherFetchesNorWaitsForAFetch(t *testing.T) {
	s, peer := newUnsynced(2, func(c *env.Settings) { c.EventOrderWait = time.Second }), newScene(2)
	peer.receive(1)
	s.rp.OnRequest(s.Now, 1, peer.Events.FetchRequest(eventbus.FetchRequest{Node: "m1"}))
	s.ack(1)
	s.receive(2)
	s.run(time.Minute)
	testutil.WantList(t, "requests", s.Times("request"))
	testutil.WantList(t, "delivery", s.Times("user e2"), time.Second)
}
