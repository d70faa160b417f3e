package repair_test

import (
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim"
)

func TestNoEventIsMissedDuringALargeFetch(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	for ltime := range 2100 {
		peer.receive(1 + ltime)
	}
	s.receive(2100)
	s.ack(1, otherEvents)
	s.finish(peer.replyTo(s), nil)
	for range 40 {
		s.Wait(time.Second)
		s.ack(1)
	}
	testutil.Want(t, "reports", len(s.Times("log missed")), 0)
}

func TestGapCountsAsMissedAfterSixteenAcks(t *testing.T) {
	for _, s := range []scene{newScene(2), newUnsynced(2)} {
		s.receive(3)
		for range 40 {
			s.Wait(time.Second)
			s.ack(1)
		}
		var want []time.Duration
		if s.Env.Synced() {
			want = []time.Duration{16 * time.Second}
		}
		testutil.WantList(t, "reports", s.Times("log missed"), want...)
	}
}

func TestAckAloneConfirmsNoLocalEvent(t *testing.T) {
	s := newScene(2)
	s.Events.Accept(s.Now, eventbus.PendingEvent{Name: "own"})
	s.Events.SendPending(s.Now)
	s.ack(1)
	s.Events.CountUnheard("")
	testutil.Want(t, "lost events", s.Env.Stats.EventLost, 1)
}

func TestAcksOfPlainMembersAlsoRevealMissedEvents(t *testing.T) {
	s := newScene(2)
	s.receive(3)
	for range 16 {
		s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: "m1"}})
	}
	testutil.Want(t, "reports", len(s.Times("log missed")), 1)
}

// HashiCorp Serf would accept a handover, and drop all but its latest events.
func TestPeerWithoutDigestsGetsNoHandover(t *testing.T) {
	s := newScene(2)
	s.Node.IsRepaired = true
	s.Depart(1, false)
	s.Events.Accept(s.Now, eventbus.PendingEvent{Name: "e"})
	s.Events.SendPending(s.Now)
	testutil.Want(t, "handover after the outage", s.Events.NeedsHandover(), true)
	s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: "m1"}})
	testutil.Want(t, "handover after the ack", s.Events.NeedsHandover(), false)
}

func TestDoubtDelaysOnlyTheReportOfItsOwnRound(t *testing.T) {
	for name, doubt := range map[string]func(scene){
		"failed member": func(s scene) { s.Depart(2, false); s.ack(1); s.Join(2, 2) },
		"failed fetch":  func(s scene) { s.ack(1, otherEvents); s.finish(nil, errRefused) },
	} {
		s := newScene(3)
		s.receive(3)
		doubt(s)
		for acks := 2; acks <= 160; acks++ {
			s.Wait(time.Second)
			s.rp.Observe()
			s.ack(1)
			if acks == 128 {
				s.receive(6)
			}
		}
		testutil.WantList(t, "reports after a "+name, s.Times("log missed"), 127*time.Second, 143*time.Second)
	}
}
