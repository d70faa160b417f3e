package sim

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// These tests check that an accepted large event arrives, or that its sender reports the loss.

// blockStreams lets all streams from and to a host fail.
func (l *largeEvents) blockStreams(host int) {
	l.AddRule(&Rule{To: []int{host}, Reject: true})
	l.AddRule(&Rule{From: []int{host}, Reject: true})
}

// allHave reports whether each member has delivered the named event.
func (l *largeEvents) allHave(name string) bool {
	return !slices.ContainsFunc(l.delivered, func(names []string) bool { return !slices.Contains(names, name) })
}

// The small events push each large one out of the last 512, which are all that a push/pull has.
func TestLargeEventsLeaveASenderThatRefusesStreams(t *testing.T) {
	l := newLargeEvents(t, Options{Hosts: 8})
	l.AddRule(&Rule{To: []int{0, 2, 4, 6}, Reject: true})
	var slowest time.Duration
	for i := range 10 {
		l.send(0, 1, largeBytes)
		sent := l.Now()
		for range 10 * 30 {
			l.send(1, 1, 10)
			l.Run(time.Second / 30)
			if !l.allHave(l.sent[0][i]) {
				slowest = max(slowest, l.Now()-sent)
			}
		}
	}
	t.Logf("the slowest large event took %v", slowest)
	if slowest > 8*time.Second {
		t.Errorf("a large event was missing after %v", slowest)
	}
	l.begin = l.Now()
	l.wantDelivered(4 * time.Second)
	l.wantNoneMissed()
}

func TestBurstOnASlowLinkArrivesOrIsRejected(t *testing.T) {
	testutil.Long(t)
	for name, refusesStreams := range map[string]bool{"downloads": false, "uploads": true} {
		t.Run(name, func(t *testing.T) {
			l := newLargeEvents(t, Options{Hosts: 5})
			l.Throttle(0, 20e6)
			if refusesStreams {
				l.AddRule(&Rule{To: []int{0}, Reject: true})
			}
			for i := range 2000 {
				name := fmt.Sprint(i)
				if err := l.Event(0, name, make([]byte, largeBytes)); !errors.Is(err, eventbus.ErrQueueFull) {
					testutil.Require(t, err)
					l.sent[0] = append(l.sent[0], name)
				}
				l.Run(time.Millisecond)
			}
			t.Logf("%d events were accepted", len(l.sent[0]))
			l.wantDelivered(time.Minute)
			l.wantNoneMissed()
		})
	}
}

func TestSenderReportsLargeEventsThatItForgets(t *testing.T) {
	l := newLargeEvents(t, Options{Hosts: 3})
	l.blockStreams(0)
	var logged uint64
	l.Observe = func(_ int, e *membership.Effect) {
		if e.Kind == membership.EffectNotice && e.Notice.Kind == membership.NoticeEventsUnsent {
			logged += uint64(e.Notice.Depth)
		}
	}
	for range 2 {
		l.send(0, 700, largeBytes)
		l.Run(30 * time.Second)
	}
	s, _ := l.Stats(0)
	testutil.Want(t, "the history has overflowed", s.Events.Evicted > 200, true)
	testutil.Want(t, "events that the sender counts as lost", s.EventLost, s.Events.Evicted)
	testutil.Want(t, "events that the sender logs as lost", logged, s.Events.Evicted)
	sender := &l.hosts[0]
	sender.cluster.Shutdown(sender.now())
	testutil.Want(t, "lost events after the stop", sender.cluster.Stats().EventLost, 1400)
}

func TestSmallEventFollowsABurstThatNoPeerConfirms(t *testing.T) {
	l := newLargeEvents(t, Options{Hosts: 3})
	l.blockStreams(0)
	l.send(0, 300, largeBytes)
	l.send(0, 1, 10)
	l.Run(25 * time.Second)
	testutil.Want(t, "the small event has arrived", l.allHave(l.sent[0][300]), true)
}

func TestLeaveSendsTheSmallEventsBehindABurst(t *testing.T) {
	l := newLargeEvents(t, Options{Hosts: 3})
	l.Throttle(0, 5e6)
	l.send(0, 600, largeBytes)
	l.send(0, 1, 10)
	observe := l.Observe
	l.Observe = func(host int, e *membership.Effect) {
		if e.Kind != membership.EffectNotice { // the link is too slow for most large events
			observe(host, e)
		}
	}
	testutil.Require(t, l.LeaveThen(0, func(*membership.Done) { l.At(0, func() { l.Crash(0) }) }))
	l.Run(20 * time.Second)
	testutil.Want(t, "the small event has arrived", l.allHave(l.sent[0][600]), true)
}

// A small event has the Lamport time of each large one, so the receivers see no gap.
func TestReceiversReportLargeEventsThatTheyCannotGet(t *testing.T) {
	outside := []int{2, 3, 4}
	for name, block := range map[string]func(*largeEvents){
		"shared firewall": func(l *largeEvents) { l.AddRule(&Rule{From: outside, To: []int{0, 1}, Reject: true}) },
		"no TCP":          func(l *largeEvents) { l.blockStreams(0) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLargeEvents(t, Options{Hosts: 5})
			block(l)
			logged, observe := make(map[int]bool), l.Observe
			l.Observe = func(host int, e *membership.Effect) {
				observe(host, e)
				if e.Kind == membership.EffectNotice && e.Notice.Kind == membership.NoticeEventsMissed {
					logged[host] = true
				}
			}
			for range 10 {
				l.send(0, 1, largeBytes)
				l.send(4, 1, 10)
				l.Run(100 * time.Millisecond)
			}
			l.send(4, eventbus.ReplaySlots, 10) // no push/pull has the large events any more
			l.Run(15 * time.Minute)
			for _, host := range outside {
				s, _ := l.Stats(host)
				testutil.Want(t, "delivered events", len(l.delivered[host]), len(l.sent[4]))
				testutil.Want(t, "events that are counted as missed", s.Events.Missed, 10)
				testutil.Want(t, "the loss is logged", logged[host], true)
			}
		})
	}
}
