package leave_test

import (
	"errors"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim"
)

// leaveAfterAnOutage starts a leave. All other members have failed, and lack an event.
func leaveAfterAnOutage(members int) scene {
	s := newScene(members)
	s.Node.IsRepaired = true
	for i := 1; i < members; i++ {
		s.Depart(i, false)
	}
	s.sendEvent()
	s.Forget()
	s.l.Start(s.Now, 7, false)
	return s
}

func TestHandoverTurnsToAnotherPeerAfterAFailure(t *testing.T) {
	s := leaveAfterAnOutage(3)
	s.run(0)
	testutil.Want(t, "pings", len(s.Times("ping")), 2)
	for _, peer := range []struct {
		name string
		err  error
	}{{"m1", errors.New("refused")}, {"m2", nil}} {
		s.Did()
		s.l.OnAck(s.Now, peer.name)
		s.run(200 * ms)
		testutil.Want(t, "effects of the ack", s.Did(), "rejoin "+peer.name)
		testutil.Want(t, "another exchange has the events", s.l.EventsFor(s.Now, s.Node.Exchange+2) != nil, false)
		testutil.Want(t, "its exchange has the events", s.l.EventsFor(s.Now, s.Node.Exchange) != nil, true)
		testutil.Want(t, "result is taken", s.l.OnExchange(&swim.Event{Exchange: s.Node.Exchange, Err: peer.err}), true)
		testutil.Want(t, "handover is needed", s.Events.NeedsHandover(), peer.err != nil)
	}
	s.run(time.Minute)
	testutil.Want(t, "counters", s.Counted(), "")
}

// The second push/pull gives way to one of the peer, and ends without having sent the events.
func TestReplacedPushPullHandsNothingOver(t *testing.T) {
	s := leaveAfterAnOutage(2)
	s.run(0)
	s.l.OnAck(s.Now, "m1")
	s.run(100 * ms)
	s.l.EventsFor(s.Now, s.Node.Exchange)
	s.l.OnExchange(&swim.Event{Exchange: s.Node.Exchange, Err: errors.New("reset")})
	s.l.OnAck(s.Now, "m1")
	s.run(100 * ms)
	s.l.OnExchange(&swim.Event{Exchange: s.Node.Exchange})
	testutil.Want(t, "handover is needed", s.Events.NeedsHandover(), true)
	s.run(100 * ms)
	s.wantTimes(t, "rejoin m1", 100*ms, 200*ms, 300*ms)
}

func TestHandoverPingsAFewAliveAndFailedMembers(t *testing.T) {
	s := leaveAfterAnOutage(10)
	s.Join(1, 1)
	s.Join(2, 2)
	s.run(0)
	s.wantTimes(t, "ping m1", 0)
	s.wantTimes(t, "ping m2", 0)
	testutil.Want(t, "pings", len(s.Times("ping")), 2+4)
}

func TestHandoverWaitsLongerAfterAnAckButNotBeyondTheDeadline(t *testing.T) {
	for _, tt := range []struct {
		acks                    bool
		deadline, departs, done time.Duration
	}{
		{false, time.Hour, 800 * ms, 6800 * ms},
		{true, time.Hour, 5000 * ms, 11000 * ms},
		{true, 3000 * ms, 1800 * ms, 2500 * ms},
	} {
		s := leaveAfterAnOutage(2)
		delete(s.Node.Members, "m1") // it has failed too long ago to get gossip
		s.l.SetDeadline(s.Now, s.Now.Add(tt.deadline))
		s.run(0)
		if tt.acks {
			s.l.OnAck(s.Now, "m1")
		}
		s.run(time.Minute)
		s.wantTimes(t, "leave", tt.departs)
		s.wantTimes(t, "done 7", tt.done)
	}
}

func TestFasterGossipLeavesTimeForTheFirstAck(t *testing.T) {
	s := leaveAfterAnOutage(2)
	s.Settings.GossipInterval = 20 * ms
	delete(s.Node.Members, "m1") // it has failed too long ago to get gossip
	s.run(time.Minute)
	s.wantTimes(t, "leave", 400*ms)
}

func TestHandoverKeepsItsFirstPeerThatStays(t *testing.T) {
	s := leaveAfterAnOutage(4)
	s.run(0)
	s.Join(1, 1)
	s.Table.OnLeaveIntent(0, 9, "m1", false)
	s.Join(2, 2)
	s.Did()
	for _, name := range []string{"m1", "m2", "m3"} {
		s.l.OnAck(s.Now, name)
	}
	s.run(100 * ms)
	testutil.Want(t, "effects", s.Did(), "rejoin m2")
}

// There is no handover if the only peer has never acked a probe, or runs HashiCorp Serf.
func TestGossipToFailedMembersEndsBeforeTheDeadline(t *testing.T) {
	for _, events := range []int{1, 4 * eventbus.InFlightMax} {
		for _, tt := range []struct {
			fails         bool
			departs, done time.Duration
		}{{true, 1800 * ms, 2500 * ms}, {false, 5000 * ms, 11000 * ms}} {
			s := newScene(2)
			if tt.fails {
				s.Depart(1, false)
			}
			for range events {
				s.sendEvent()
			}
			testutil.Want(t, "events wait for the pacer", s.Events.Pending() > 0, events > 1)
			s.Forget()
			s.l.Start(s.Now, 7, false)
			s.l.SetDeadline(s.Now, s.Now.Add(3*time.Second))
			s.run(time.Minute)
			s.wantTimes(t, "leave", tt.departs)
			s.wantTimes(t, "done 7", tt.done)
		}
	}
}
