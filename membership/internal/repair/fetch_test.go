package repair_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim"
)

func TestFetchesAreLimited(t *testing.T) {
	s := newScene(8)
	s.Depart(1, false)
	s.rp.Observe()
	for _, member := range []int{9, 1, 2, 2, 3, 4, 5, 6} {
		s.ack(member, otherEvents)
		s.Wait(time.Minute)
	}
	testutil.Want(t, "fetches", s.Did(), "request @2, request @3, request @4, request @5")
	testutil.Want(t, "timers are armed", s.Env.Changed(), true)
	s.finish(nil, errRefused)
	testutil.Want(t, "counters", s.Counted(), "Failures Fetches×4 FetchFailures")

	s = newScene(2)
	for range 40 {
		s.ack(1, otherEvents)
		s.finish(newScene(2).replyTo(s), nil)
		s.Wait(time.Second / 4)
	}
	testutil.WantList(t, "fetches without news", s.Times("request"),
		0, 500*time.Millisecond, 1500*time.Millisecond, 3500*time.Millisecond, 7500*time.Millisecond)

	s = newUnsynced(2)
	s.ack(1, otherEvents, func(d *wire.Digest) { d.Clocks.Event = 1 })
	testutil.Want(t, "before the first push/pull", s.Did(), "")
}

func TestLargeFetchContinuesAfterADelay(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	for i := range 2100 { // the second reply ends at the same Lamport time as the first
		peer.Events.OnMessage(s.Now, eventbus.AppendUser(nil, &eventbus.UserMessage{LTime: 1, Payload: fmt.Append(nil, i)}), 0)
	}
	s.ack(1, otherEvents, func(d *wire.Digest) { d.Clocks.Event = 2 })
	for range 3 {
		s.finish(peer.replyTo(s), nil)
		s.run(150 * time.Millisecond)
	}
	testutil.WantList(t, "requests", s.Times("request"), 0, 100*time.Millisecond, 250*time.Millisecond)
	testutil.Want(t, "events", s.Env.Stats.EventsFetched, 2100)
}

func TestOnlyTheFastestOfSeveralFetchesContinues(t *testing.T) {
	s, peer := newScene(3), newScene(3)
	for ltime := range 2100 {
		peer.receive(1 + ltime)
	}
	var ends []*swim.Event
	for member := range 2 {
		s.ack(1+member, otherEvents, func(d *wire.Digest) { d.Clocks.Event = 2101 })
		ends = append(ends, &swim.Event{Exchange: s.Node.Exchange, Payload: slices.Clone(peer.replyTo(s))})
		s.Wait(time.Second)
	}
	for _, e := range ends {
		s.rp.FinishFetch(s.Now, e)
		s.Wait(10 * time.Millisecond)
	}
	s.run(time.Second)
	testutil.WantList(t, "requests", s.Times("request"), 0, time.Second, 2100*time.Millisecond)
}

func TestPeerIsAskedInTurnIfItHasOtherEvents(t *testing.T) {
	for from, want := range map[string]string{"m1": "reply, request @1", "m0": "reply", "m9": "reply"} {
		s, peer := newScene(2), newScene(2)
		peer.receive(1)
		s.rp.OnRequest(s.Now, 1, peer.Events.FetchRequest(eventbus.FetchRequest{Node: from}))
		s.run(0)
		testutil.Want(t, "request of "+from, s.Did(), want)
	}
}

func TestFetchAsksBackAndRepeatsAfterAFailure(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	s.receive(1)
	s.ack(1, otherEvents)
	_, back, _ := peer.Events.FetchReply(peer.Now, s.Node.Sent)
	testutil.Want(t, "member to ask in turn", back, "m0")
	s.finish(nil, errRefused)
	s.ack(1, otherEvents)
	testutil.Want(t, "fetches", len(s.Times("request")), 2)
}

func TestFetchesArePacedWithoutPushPulls(t *testing.T) {
	s := newScene(2, func(c *env.Settings) { c.PushPullInterval = 0 })
	for range 5 {
		s.ack(1, otherEvents)
		if s.rp.IsFetch(s.Node.Exchange) {
			s.finish(s.partUpTo(eventbus.EventKey{}), nil)
		}
		s.Wait(time.Second / 4)
	}
	testutil.WantList(t, "fetches", s.Times("request"), 0, 500*time.Millisecond, time.Second)
}

func TestFetchEndsIfAReplyDoesNotAdvance(t *testing.T) {
	for _, last := range []eventbus.EventKey{{LTime: 5, Hash: 5}, {LTime: 5, Hash: 4}, {LTime: 4, Hash: 6}} {
		s := newScene(2)
		s.ack(1, otherEvents)
		for _, key := range []eventbus.EventKey{{LTime: 5, Hash: 5}, last} {
			s.finish(s.partUpTo(key), nil)
			s.run(time.Second)
		}
		testutil.Want(t, fmt.Sprint("requests after ", last), len(s.Times("request")), 2)
	}
}

func TestUnknownMemberDoesNotDelayTheNextFetch(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	peer.receive(1)
	for _, from := range []string{"m9", "m1"} {
		s.rp.OnRequest(s.Now, 1, peer.Events.FetchRequest(eventbus.FetchRequest{Node: from}))
		s.run(0)
	}
	testutil.Want(t, "effects", s.Did(), "reply, reply, request @1")
}

func TestNextPartIsFetchedWhileAnotherPeerHangs(t *testing.T) {
	s := newScene(3)
	s.ack(1, otherEvents)
	s.Wait(time.Second)
	s.ack(2, otherEvents)
	s.finish(s.partUpTo(eventbus.EventKey{LTime: 5}), nil)
	s.run(time.Second)
	testutil.WantList(t, "requests", s.Times("request @2"), time.Second, 1100*time.Millisecond)
}
