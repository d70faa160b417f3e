package membership

import (
	"errors"
	"testing"
	"time"

	"serf/eventbus"
)

// These tests check figures in the documentation of package agent.

func TestDefaultQueryTimeoutGrowsWithTheCluster(t *testing.T) {
	for members, want := range map[int]time.Duration{3: 3200 * time.Millisecond, 100: 9600 * time.Millisecond} {
		w := newCluster(t, 1, members, withLAN)
		h, start := w.hosts[0], w.now
		h.ask(2, QueryParams{Name: "unanswered"})
		h.wait(2)
		if took := w.now.Sub(start); took < want || took > want+200*time.Millisecond {
			t.Errorf("%d members: the query took %v, want %v", members, took, want)
		}
	}
}

func TestLargeMixedClusterAcceptsFewBroadcasts(t *testing.T) {
	w := newWorld(t, 1, broadcastDirectMax+1, withLAN, withoutDigests)
	sender := w.hosts[0]
	sender.start(withLAN)
	w.joinAll()
	w.run(10 * time.Second)
	const seconds, perSecond = 10, 50
	accepted := 0
	for range seconds * perSecond {
		if err := sender.Broadcast(w.now, make([]byte, 100)); err == nil {
			accepted++
		} else if !errors.Is(err, eventbus.ErrQueueFull) {
			t.Fatal(err)
		}
		sender.drain()
		w.run(time.Second / perSecond)
	}
	w.run(5 * time.Second)
	if accepted < seconds || accepted > 10*seconds {
		t.Errorf("%d broadcasts were accepted in %d s, want 1 to 10 per second", accepted, seconds)
	}
	for _, h := range w.hosts[1:] {
		if len(h.received) != accepted {
			t.Errorf("%s has received %d of %d broadcasts", h.name, len(h.received), accepted)
		}
	}
}
