package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// Both seeds reboot, find each other first, and the rest of the cluster later.
func TestRestartedSeedsRunNoOldEvents(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		w := newCluster(t, 1, 5, withLANAndSnapshot)
		a, b := w.hosts[0], w.hosts[1]
		w.hosts[2].sendSeries("before", 3000, 4, 5*time.Millisecond)
		w.run(5 * time.Second)
		a.crash()
		b.crash()
		w.hosts[2].sendSeries("meanwhile", 1000, 4, 50*time.Millisecond)
		w.run(time.Minute)
		for _, h := range []*host{a, b} {
			h.delivered = nil
			if snapshot {
				h.restart(false, asService(a, b))
			} else {
				h.start(asService(a, b))
			}
		}
		w.cut = func(x, y *host) bool { return (x.i < 2) != (y.i < 2) }
		b.joinWithoutReplay(a)
		w.run(50 * time.Millisecond)
		w.cut = noCut
		w.run(2 * time.Minute)
		if n := len(a.delivered); n > 0 {
			t.Errorf("snapshot %v: %d events a second time, and %d from the time that it was down",
				snapshot, a.deliveredWith("before="), a.deliveredWith("meanwhile="))
		}
	}
}

// Two new hosts find each other before they find the cluster.
func TestNewHostsRunNoOldEvents(t *testing.T) {
	w := newCluster(t, 1, 3, undelayed)
	w.hosts[0].sendSeries("old", 10000, 4, 2*time.Millisecond)
	w.run(time.Hour)
	a, b := w.addHost(), w.addHost()
	w.cut = func(x, y *host) bool { return (x.i < 3) != (y.i < 3) }
	a.start(asService(w.hosts[0], b))
	b.start(asService(w.hosts[0], a))
	a.joinWithoutReplay(b)
	w.run(time.Hour)
	w.hosts[0].event("new", "")
	w.cut = noCut
	w.run(2 * time.Minute)
	if !slices.Equal(a.delivered, []string{"new="}) {
		t.Errorf("a new host without replay has delivered %d events, want only the new one", len(a.delivered))
	}
}

// A member restarts as a service does. An event that is sent a minute later never reaches it.
func TestEventFromTheOtherSideReachesARestartedMember(t *testing.T) {
	w := newCluster(t, 1, 5, withLANAndSnapshot)
	w.cut = func(a, b *host) bool { return (a.i < 3) != (b.i < 3) }
	w.hosts[0].sendSeries("a", 5, 1, time.Second)
	h := w.hosts[1]
	h.restart(false, asService(w.hosts[0]))
	h.joinWithoutReplay(w.hosts[0])
	w.run(time.Minute)
	w.hosts[4].sendSeries("b", 5, 1, time.Second)
	w.cut = noCut
	w.run(5 * time.Minute)
	if n := h.deliveredWith("b="); n != 5 {
		t.Errorf("%d of 5 events (its neighbour: %d); counters %v", n, w.hosts[2].deliveredWith("b="), h.errorCounters())
	}
}

// A restarted member has no history, so that a rolling restart erases it.
func TestHistorySurvivesARollingRestartOfServices(t *testing.T) {
	w := newCluster(t, 1, 4, withLANAndSnapshot)
	away := w.hosts[3]
	w.isolate(away)
	w.hosts[0].sendSeries("e", 5, 1, time.Second)
	for i, h := range w.hosts[:3] {
		seed := w.hosts[(i+1)%3]
		h.restart(false, asService(seed))
		h.joinWithoutReplay(seed)
		w.run(30 * time.Second)
	}
	w.cut = noCut
	w.run(2 * time.Minute)
	if n := away.deliveredWith("e="); n != 5 {
		t.Errorf("%d of 5 events; counters %v", n, away.errorCounters())
	}
}

func TestJoinOfAMemberLosesNoEvents(t *testing.T) {
	w := newCluster(t, 1, 4, undelayed)
	h := w.hosts[3]
	w.isolate(h)
	w.hosts[0].sendSeries("e", 5, 1, 10*time.Second)
	w.cut = noCut
	h.joinWithoutReplay(w.hosts[0])
	w.run(2 * time.Minute)
	if n := h.deliveredWith("e="); n != 5 {
		t.Errorf("%d of 5 events; counters %v", n, h.errorCounters())
	}
}

// The service has run once without a cluster, for example when its package was installed.
func TestNewHostWithAnEmptySnapshotReplays512Events(t *testing.T) {
	w := newWorld(t, 1, 2, withLANAndSnapshot)
	w.hosts[0].sendSeries("old", 3000, 1, 0)
	h := w.hosts[1]
	h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
	h.wait(2)
	h.restart(false, withLANAndSnapshot)
	h.join(w.hosts[0])
	w.run(time.Minute)
	if n := len(h.delivered); n > 512 {
		t.Errorf("%d events", n)
	}
}

// The agent has no snapshot and no join addresses, and the cluster finds it before the operator
// joins it.
func TestMemberThatIsFoundRunsOldEventsOnlyOnRequest(t *testing.T) {
	for _, peers := range []configure{undelayed, withoutDigests} {
		for _, replay := range []bool{false, true} {
			w := newCluster(t, 1, 2, undelayed, peers)
			seed, h := w.hosts[0], w.hosts[1]
			seed.sendSeries("old", 20, 1, 100*time.Millisecond)
			w.run(5 * time.Second)
			h.delivered = nil
			h.start(undelayed)
			w.waitFor(5*time.Second, "contact", func() bool { return h.status(seed) == "alive" })
			seed.event("new", "")
			w.run(3 * time.Second)
			if !slices.Equal(h.delivered, []string{"new="}) {
				t.Fatalf("delivered %v before the join", h.delivered)
			}
			want := 0
			if replay {
				h.join(seed)
				want = 20
			} else {
				h.joinWithoutReplay(seed)
			}
			w.run(10 * time.Second)
			if h.deliveredWith("old") != want || h.deliveredWith("new") != 1 {
				t.Errorf("replay %v: delivered %v", replay, h.delivered)
			}
		}
	}
}

// All hosts have the same join address, so that the seed joins itself.
func TestSeedThatJoinsItselfRunsNoOldEvents(t *testing.T) {
	for _, peers := range []configure{undelayed, withoutDigests} {
		w := newCluster(t, 1, 3, undelayed, peers)
		seed := w.hosts[0]
		w.hosts[1].sendSeries("old", 700, 1, 10*time.Millisecond)
		seed.crash()
		w.run(12 * time.Second)
		seed.delivered = nil
		seed.start(asService(seed))
		seed.joinWithoutReplay(seed)
		w.waitForStatuses(time.Minute, func(*host) string { return "alive" })
		w.run(time.Minute)
		if len(seed.delivered) > 0 {
			t.Errorf("%d old events", len(seed.delivered))
		}
	}
}

// Two new hosts find each other first. The events of the cluster arrive later, by a fetch.
func TestBacklogDoesNotDependOnTheFirstPeer(t *testing.T) {
	for _, replay := range []bool{false, true} {
		w := newCluster(t, 1, 2, undelayed)
		w.hosts[0].sendSeries("old", 2000, 4, 2*time.Millisecond)
		w.run(time.Minute)
		a, b := w.addHost(), w.addHost()
		a.start(withLANAndSnapshot, func(c *Config) { c.ReplayMissed = replay })
		b.start(undelayed)
		b.join(a)
		w.run(time.Minute)
		b.joinWithoutReplay(w.hosts[0])
		w.run(time.Minute)
		first := len(a.delivered)
		a.restart(false, withLANAndSnapshot)
		w.run(time.Minute)
		if got, want := fmt.Sprint(first, len(a.delivered)), map[bool]string{false: "0 0", true: "512 0"}[replay]; got != want {
			t.Errorf("replay %v: events in two runs: %s, want %s", replay, got, want)
		}
	}
}

func TestJoinWithReplayRunsTheEventsOfAnotherCluster(t *testing.T) {
	w := newWorld(t, 1, 2, undelayed)
	other, seed, h := w.hosts[0], w.hosts[1], w.addHost()
	other.sendSeries("old", 20, 2, time.Second)
	h.start(asService(seed))
	h.joinWithoutReplay(seed)
	w.run(time.Minute)
	h.join(other)
	w.run(time.Minute)
	if len(h.delivered) != 20 {
		t.Errorf("%d of 20 events", len(h.delivered))
	}
}

func TestFailedJoinReplaysNothing(t *testing.T) {
	w := newWorld(t, 1, 1, undelayed)
	seed, h, down := w.hosts[0], w.addHost(), w.addHost()
	seed.sendSeries("old", 20, 2, time.Second)
	h.start(undelayed)
	seed.join(h)
	w.run(time.Minute)
	if d := h.join(down); d.Err == nil || len(h.delivered) > 0 {
		t.Errorf("error %v, %d events", d.Err, len(h.delivered))
	}
}
