package membership

import (
	"os"
	"slices"
	"testing"
	"time"

	"serf/membership/internal/delivery"
	"serf/membership/internal/wire"
	"serf/membership/snapshot"
)

// withCoalescing enables the coalescing of user events for up to 3 s.
func withCoalescing(c *Config) {
	withSnapshot(c)
	c.UserCoalescePeriod, c.UserQuiescentPeriod = 3*time.Second, time.Second
}

// A member crashes while some events wait in the coalescer, and others have not arrived yet.
func TestCrashLosesAndRepeatsNoEvent(t *testing.T) {
	send := func(h *host, name, payload string, coalesce bool) {
		h.do(func(c *Cluster, now time.Time) error { return c.UserEvent(now, name, []byte(payload), coalesce) })
	}
	for name, test := range map[string]struct {
		send          func(w *world, h *host)
		before, after []string
	}{
		"a later event overtakes a coalesced one": {func(w *world, _ *host) {
			send(w.hosts[0], "deploy", "", true)
			w.run(300 * time.Millisecond)
			send(w.hosts[0], "other", "", false)
			w.run(300 * time.Millisecond)
		}, []string{"other="}, []string{"deploy="}},
		"a superseded event does not return": {func(w *world, _ *host) {
			send(w.hosts[0], "other", "", false)
			send(w.hosts[0], "state", "1", true)
			w.run(300 * time.Millisecond)
			send(w.hosts[0], "state", "2", true)
			w.run(3 * time.Second)
		}, []string{"other=", "state=2"}, nil},
		"events of one time": {func(w *world, h *host) {
			w.cut = func(from, to *host) bool { return from == w.hosts[1] || to == w.hosts[1] }
			send(w.hosts[1], "one", "", false)
			send(w.hosts[0], "two", "", false)
			w.run(300 * time.Millisecond)
		}, []string{"two="}, []string{"one="}},
		"an event that was late": {func(w *world, h *host) {
			w.cut = func(_, to *host) bool { return to == h }
			send(w.hosts[0], "one", "", false)
			w.run(5 * time.Second)
			h.receive(w.hosts[1], gossiped(h.Cluster.events.Time()+1, "two"))
			w.run(1100 * time.Millisecond)
		}, []string{"two="}, []string{"one="}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 74, 4, withCoalescing, func(c *Config) { c.Swim.PushPullInterval = time.Minute })
			w.joinAll()
			w.run(20 * time.Second)
			h := w.hosts[3]
			test.send(w, h)
			if !slices.Equal(h.delivered, test.before) {
				t.Errorf("before the crash: %q, want %q", h.delivered, test.before)
			}
			h.crash()
			w.cut = func(_, _ *host) bool { return false }
			w.run(time.Second)
			for range 2 {
				h.restart(false)
				w.run(2 * time.Minute)
				if !slices.Equal(h.delivered, test.after) {
					t.Errorf("after a restart: %q, want %q", h.delivered, test.after)
				}
				test.after = nil
				h.crash()
			}
		})
	}
}

// The snapshot contains an event clock without a list of finished events.
func TestSnapshotOfFirstReleaseFinishesEvents(t *testing.T) {
	file, err := os.Open("snapshot/testdata/first_release.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	state, _ := snapshot.Replay(file, true)
	recovered := state.Recovered()
	w := newWorld(t, 1, 1, withSnapshot, func(c *Config) { c.Recovered = &recovered })
	h := w.hosts[0]
	for ltime, delivered := range map[uint64]bool{21: false, 22: false, 23: true} {
		h.delivered = nil
		h.Cluster.events.Merge(w.now, []*wire.EventSlot{{LTime: ltime, Events: []wire.SlotEvent{{Name: "deploy"}}}}, 0, delivery.MergeOptions{})
		h.Cluster.events.EndReorderWait(w.now.Add(time.Minute))
		h.drain()
		if (len(h.delivered) == 1) != delivered {
			t.Errorf("event of time %d: delivered %q, want %v", ltime, h.delivered, delivered)
		}
	}
}

func TestEventsReceivedWhileLeavingAreNotRepeated(t *testing.T) {
	w := newWorld(t, 902, 4, withSnapshot)
	w.joinAll()
	x := w.hosts[3]
	x.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
	w.hosts[0].event("deploy", "2")
	x.wait(2)
	if len(x.delivered) != 1 {
		t.Fatalf("received %v", x.delivered)
	}
	x.crash()
	x.restart(true) // rejoin_after_leave
	w.run(time.Minute)
	if len(x.delivered) > 0 {
		t.Errorf("received %v again", x.delivered)
	}
}
