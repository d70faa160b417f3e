package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// These tests combine several faults.

func TestSnapshotAheadOfTheCluster(t *testing.T) {
	w := newCluster(t, 1, 3, withLANAndSnapshot)
	w.hosts[0].sendSeries("old", 50, 2, 10*time.Millisecond)
	w.run(2 * time.Second)
	late := w.addHost()
	late.start(withLANAndSnapshot)
	late.joinWithoutReplay(w.hosts[0])
	w.run(5 * time.Second)
	for _, h := range w.hosts[:3] {
		h.start(undelayed)
	}
	late.restart(false, withLANAndSnapshot)
	late.event("own", "")
	w.run(time.Minute)
	w.hosts[1].sendSeries("new", 10, 2, time.Second)
	if late.deliveredWith("new") != 10 || late.deliveredWith("own") != 1 || w.hosts[0].deliveredWith("own") != 1 {
		t.Error(late.delivered, w.hosts[0].deliveredWith("own"), w.state())
	}
}

func TestSitesBehindABridge(t *testing.T) {
	for seed := range uint64(3) {
		w := newCluster(t, seed, 6, withLAN)
		sites := func(a, b *host) bool { return a.i/2+b.i/2 == 2 && a.i/2 != 1 }
		w.cut = func(a, b *host) bool { return sites(a, b) || (a.i/2 == 1) != (b.i/2 == 1) }
		w.run(3 * time.Minute)
		w.cut = sites
		w.waitForStatuses(115*time.Second, func(*host) string { return "alive" })
	}
}

func TestQueryAfterJoinWithLoss(t *testing.T) {
	w := newCluster(t, 1, 20, withLAN)
	for range 4 {
		h := w.addHost()
		h.start(withLAN)
		h.joinWithoutReplay(w.hosts[3])
		w.run(5 * time.Millisecond)
		h.ask(2, QueryParams{Name: "q", Ack: true})
		h.ask(3, QueryParams{Name: "q", Ack: true})
		w.run(2 * time.Second)
		if a, b := len(h.answers[2]), len(h.answers[3]); a != len(w.hosts) || b != a {
			t.Errorf("%d and %d of %d acks", a, b, len(w.hosts))
		}
	}
}

func TestOrderOfFiveSendersWithLoss(t *testing.T) {
	w := newCluster(t, 1, 8, undelayed)
	w.loss = 0.2
	for i := range 100 {
		for _, h := range w.hosts[:5] {
			h.event(h.name, fmt.Sprintf("%03d", i))
		}
		w.run(30 * time.Millisecond)
	}
	w.run(15 * time.Second)
	for _, h := range w.hosts {
		late, latest := 0, map[byte]string{}
		for _, d := range h.delivered {
			if d < latest[d[1]] {
				late++
			}
			latest[d[1]] = max(latest[d[1]], d)
		}
		if late > 0 || len(h.delivered) != 500 {
			t.Errorf("%s: %d events, %d late", h.name, len(h.delivered), late)
		}
	}
}

func TestDeparturesDuringAnOutage(t *testing.T) {
	for seed := range uint64(3) {
		w := newCluster(t, seed, 12, withLANAndSnapshot)
		h := w.hosts[1]
		resume := h.suspend()
		w.hosts[2].crash()
		w.hosts[3].do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
		w.run(10 * time.Second)
		w.hosts[3].crash()
		w.run(40 * time.Second)
		for _, x := range w.hosts[4:] {
			x.start(withLAN)
			x.joinWithoutReplay(w.hosts[0])
			x.events = nil
			w.run(time.Second)
		}
		w.isolate(h) // it wakes up before its network does
		resume()
		w.run(3 * time.Second)
		w.cut = noCut
		w.waitFor(15*time.Second, "departures", func() bool { return h.status(w.hosts[2]) != "alive" && h.status(w.hosts[3]) != "alive" })
		w.run(30 * time.Second)
		for _, x := range w.hosts[4:] {
			if slices.Contains(x.events, "member-join n2") || slices.Contains(x.events, "member-join n3") {
				t.Errorf("seed %d: %s: %v", seed, x.name, x.events)
			}
		}
	}
}
