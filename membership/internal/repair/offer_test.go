package repair_test

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/parttest"
	"serf/sim/testutil"
)

// keyAt returns the key of the event that scene.receive passes for a Lamport time.
func keyAt(ltime int) eventbus.EventKey {
	e := eventbus.Event{LTime: uint64(ltime), Name: fmt.Sprint("e", ltime)}
	return e.Key()
}

// offer passes the offers of a member for the events from one Lamport time to another.
func (s scene) offer(member, first, last int) {
	for ltime := first; ltime <= last; ltime++ {
		s.rp.OnOffer(s.Now, parttest.Name(member), keyAt(ltime))
	}
	s.run(0)
}

// holding returns a peer that has the events up to a Lamport time.
func holding(last int) scene {
	peer := newScene(2)
	for ltime := range last {
		peer.receive(1 + ltime)
	}
	return peer
}

func TestOfferedEventsAreDownloadedOnceInSmallParts(t *testing.T) {
	s, peer := newScene(3), holding(6)
	s.offer(1, 1, 6)
	s.offer(1, 1, 6)
	s.offer(2, 1, 4)
	s.finish(peer.replyTo(s), nil)
	testutil.Want(t, "events in the first part", s.Env.Stats.EventsFetched, 4)
	s.finish(peer.replyTo(s), nil)
	s.offer(2, 5, 6)
	c := s.Env.Stats
	testutil.WantList(t, "events, downloads, dropped offers", []uint64{c.EventsFetched, c.Fetches, c.OffersDropped}, 6, 2, 0)
}

func TestOnePeerCannotFillTheListOfOffers(t *testing.T) {
	s := newScene(7)
	s.offer(1, 2, 5001)
	testutil.Want(t, "dropped offers of one peer", s.Env.Stats.OffersDropped, 5000-1024)
	s.offer(2, 1, 1)
	s.finish(holding(1).replyTo(s), nil)
	testutil.Want(t, "events of another peer", s.Env.Stats.EventsFetched, 1)
	for member := 3; member <= 6; member++ {
		s.offer(member, 2, 1025)
	}
	testutil.Want(t, "dropped offers of five peers", s.Env.Stats.OffersDropped, 5000)
}

func TestFailedOrEmptyDownloadDropsThePeersOffers(t *testing.T) {
	for name, fail := range map[string]func(scene){
		"refused":   func(s scene) { s.finish(nil, errRefused) },
		"empty":     func(s scene) { s.finish(holding(0).replyTo(s), nil) },
		"malformed": func(s scene) { s.finish([]byte{64, 0xc1}, nil) },
	} {
		s := newScene(3)
		s.offer(1, 1, 10)
		s.offer(2, 1, 1)
		fail(s)
		testutil.Want(t, name+": dropped offers", s.Env.Stats.OffersDropped, 10)
		s.finish(holding(10).replyTo(s), nil)
		testutil.Want(t, name+": events from the other peer", s.Env.Stats.EventsFetched, 1)
		testutil.Want(t, name+": downloads", s.Env.Stats.Fetches, 2)
	}
}

func TestFailedAndUnknownMembersAreNotAskedForEvents(t *testing.T) {
	s := newScene(3)
	s.Depart(2, false)
	s.offer(0, 1, 1)
	s.offer(2, 1, 1)
	s.offer(9, 1, 1)
	s.rp.OnOffer(s.Now, "m1", eventbus.EventKey{LTime: 1 << 63})
	s.run(0)
	c := s.Env.Stats
	testutil.WantList(t, "downloads, dropped offers, refused times", []uint64{c.Fetches, c.OffersDropped, c.LTimeRefused}, 0, 2, 1)
}

func TestGapIsDoubtedOnlyWhileAnOfferedEventIsMissing(t *testing.T) {
	const last = 140
	peer := holding(last + 3)
	for name, test := range map[string]struct {
		before     func(s scene, second int)
		reportedAt time.Duration
	}{
		"regular large events": {func(s scene, second int) {
			s.offer(1, second+3, second+3)
			s.finish(peer.replyTo(s), nil)
		}, 16 * time.Second},
		"hanging download": {func(s scene, second int) { s.offer(1, 2, 2) }, 128 * time.Second},
		"failed download": {func(s scene, second int) {
			if second == 1 {
				s.offer(1, 2, 2)
				s.finish(nil, errRefused)
			}
		}, 128 * time.Second},
		"failed download, and the event arrives": {func(s scene, second int) {
			if second == 1 {
				s.offer(1, 2, 2)
				s.finish(nil, errRefused)
				s.receive(2)
			}
		}, 16 * time.Second},
		"late offer fills a part of the gap": {func(s scene, second int) {
			if second == 15 {
				s.offer(1, 2, 2)
				s.finish(peer.replyTo(s), nil)
			}
		}, 22 * time.Second},
	} {
		s := newScene(2)
		s.receive(3)
		for second := 1; second <= last; second++ {
			s.Wait(time.Second)
			test.before(s, second)
			s.ack(1)
		}
		testutil.WantList(t, name+": reports", s.Times("log missed"), test.reportedAt)
	}
}
