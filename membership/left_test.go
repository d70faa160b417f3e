package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/snapshot"
)

func TestLeaveDuringAJoinIsSeenAsLeft(t *testing.T) {
	w := newWorld(t, 901, 2)
	x := w.hosts[1]
	x.do(func(c *Cluster, now time.Time) error {
		return c.Join(now, 1, []JoinTarget{{Addr: w.hosts[0].addr}}, false)
	})
	x.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
	x.wait(2)
	x.crash()
	w.run(30 * time.Second)
	if s := w.hosts[0].status(x); s != "left" {
		t.Errorf("the member is %q, want left", s)
	}
}

// A seed has its own address among its join addresses.
func TestLeaveDuringAJoinOfItselfDoesNotWait(t *testing.T) {
	w := newWorld(t, 901, 1)
	x, start := w.hosts[0], w.now
	x.do(func(c *Cluster, now time.Time) error { return c.Join(now, 1, []JoinTarget{{Addr: x.addr}}, false) })
	x.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
	x.wait(2)
	if w.now.Sub(start) > 2*time.Second {
		t.Errorf("the leave took %v without any other member", w.now.Sub(start))
	}
}

// The member is absent when the force-leave is gossiped, and its alive message arrives before any
// push/pull.
func TestLeaveAfterAForceLeaveIsSeenAsLeft(t *testing.T) {
	w := newWorld(t, 902, 3, func(c *Config) { c.Swim.PushPullInterval, c.ReconnectInterval = 0, time.Hour })
	w.joinAll()
	x := w.hosts[2]
	w.cut = func(from, to *host) bool { return from == x || to == x }
	w.waitFor(30*time.Second, "the others consider it failed", func() bool {
		return w.hosts[0].status(x) == "failed" && w.hosts[1].status(x) == "failed"
	})
	w.hosts[0].do(func(c *Cluster, now time.Time) error { return c.ForceLeave(now, 1, x.name, false) })
	w.run(5 * time.Second)
	w.cut = func(_, _ *host) bool { return false }
	w.run(5 * time.Second)
	x.do(func(c *Cluster, now time.Time) error { return c.SetTags(now, 3, map[string]string{"a": "b"}) })
	w.waitForStatuses(5*time.Second, alive)
	w.run(2 * time.Second)
	x.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
	x.wait(2)
	x.crash()
	w.run(5 * time.Second)
	for _, h := range w.hosts[:2] {
		if s := h.status(x); s != "left" {
			t.Errorf("%s sees it as %q", h.name, s)
		}
	}
}

// The last member to leave cannot gossip its leave intent. Members that are leaving only receive
// its departure.
func TestLastMemberToLeaveIsNotFailed(t *testing.T) {
	w := newWorld(t, 903, 2)
	w.joinAll()
	first, last := w.hosts[0], w.hosts[1]
	first.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 1) })
	w.waitFor(time.Second, "the first one has left", func() bool { return last.status(first) == "left" })
	last.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
	first.wait(1)
	if s := first.status(last); s != "left" || slices.Contains(first.events, "member-failed n1") {
		t.Errorf("the first one sees the last one as %q, and received %v", s, first.events)
	}
}

// save applies the records of the host to a snapshot.
func (h *host) save(s *snapshot.State) {
	for _, r := range h.records {
		s.AppendRecord(nil, r)
	}
	h.records = nil
}

// An agent restarts twice after another member has left.
func TestSnapshotDropsMembersAfterTheirLeave(t *testing.T) {
	on := func(c *Config) { withLANAndSnapshot(c); c.TombstoneTimeout, c.ReapInterval = time.Hour, time.Minute }
	w := newWorld(t, 7, 4, on)
	w.joinAll()
	h, departed, snap := w.hosts[0], w.hosts[3], snapshot.New(false)
	w.run(15 * time.Second)
	h.save(snap)
	h.crash()
	departed.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
	departed.wait(2)
	departed.crash()
	for run := range 2 {
		r := snap.Recovered()
		h.start(on, func(c *Config) { c.Recovered = &r })
		w.run(3 * time.Hour)
		h.save(snap)
		if slices.ContainsFunc(snap.Recovered().Alive, func(m JoinTarget) bool { return m.Name == departed.name }) {
			t.Errorf("run %d: %s left before, but the snapshot lists it as alive", run, departed.name)
		}
		if s := h.Stats(); s.Reconnects > 0 || s.Lost > 0 {
			t.Errorf("run %d: %d attempts to reach %d lost members, although the others are there", run, s.Reconnects, s.Lost)
		}
		h.crash()
	}
}

// The snapshot contains more members than an agent can contact.
func TestSnapshotDropsMembersBeyondTheLostOnes(t *testing.T) {
	snap := snapshot.New(false)
	var left []string
	for i := range 2 * lostMax {
		name := fmt.Sprint("m", i)
		snap.AppendRecord(nil, snapshot.Record{Kind: snapshot.RecordAlive, Name: name, Addr: newAddr(9)})
		left = append(left, name)
	}
	r := snap.Recovered()
	w := newWorld(t, 8, 1, withLANAndSnapshot, func(c *Config) { c.Recovered = &r })
	h := w.hosts[0]
	for _, name := range left {
		h.table.OnLeaveIntent(0, 5, name, true)
	}
	h.endInput(w.now)
	h.drain()
	h.save(snap)
	if h.Stats().Lost != 0 || snap.Len() != 1 {
		t.Errorf("%d are lost, the snapshot has %d members, want only the local one", h.Stats().Lost, snap.Len())
	}
}

func TestSnapshotDropsMemberWithReusedAddress(t *testing.T) {
	w := newWorld(t, 904, 4, withSnapshot, func(c *Config) { c.ReconnectTimeout = 5 * time.Minute })
	w.joinAll()
	x, snap := w.hosts[3], snapshot.New(false)
	x.crash()
	w.run(time.Minute)
	x.start(withName("other")) // at the same address
	x.join(w.hosts[0])
	w.run(15 * time.Minute)
	w.hosts[0].save(snap)
	for _, m := range slices.Concat(snap.Recovered().Alive, snap.Recovered().Failed) {
		if m.Name == x.name {
			t.Errorf("the snapshot still has %v", m)
		}
	}
}

// A member stops with more accepted events than it can send in time.
func TestUnsentEventsAreReported(t *testing.T) {
	for name, stop := range map[string]func(*host){
		"leave": func(h *host) {
			h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
			h.wait(2)
		},
		"shutdown": func(h *host) { h.do(func(c *Cluster, now time.Time) error { c.Shutdown(now); return nil }) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 5, withLANAndSnapshot)
			w.joinAll()
			h, reported := w.hosts[2], 0
			h.noticed = func(n *Notice) {
				if n.Kind == NoticeEventsUnsent {
					reported += n.Depth
				}
			}
			const sent = 16_000 // more than the history, which a leave hands over
			for i := range sent {
				h.event(fmt.Sprint("e", i), strings.Repeat("x", 400))
			}
			stop(h)
			w.run(time.Minute)
			lost, arrived := int(h.Stats().EventLost), len(w.hosts[0].delivered)
			// A handover may have delivered some events whose gossip was still queued at the end.
			surplusMax := map[string]int{"leave": eventbus.InFlightMax}[name]
			surplus := lost + arrived - sent
			if lost == 0 || reported != lost || surplus < 0 || surplus > surplusMax {
				t.Errorf("of %d events, %d arrived, %d were dropped and %d reported", sent, arrived, lost, reported)
			}
		})
	}
}

// Members that have just joined did not receive earlier leave intents. They only receive the
// departures.
func TestRollingRestartCausesNoFailure(t *testing.T) {
	for _, group := range []int{1, 4, 8} {
		w := newCluster(t, uint64(group), 24, withLAN)
		for i, h := range w.hosts {
			other := w.hosts[(i+12)%len(w.hosts)]
			w.after(time.Duration(i/group*group)*600*time.Millisecond, func() {
				h.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
				w.after(3*time.Second, h.crash)
				w.after(4*time.Second, func() {
					h.start(withLAN)
					h.do(func(c *Cluster, now time.Time) error { return c.Join(now, 1, []JoinTarget{{Addr: other.addr}}, false) })
				})
			})
		}
		w.run(30 * time.Second)
		w.waitForAllAlive(10 * time.Second)
		for _, h := range w.hosts {
			if i := slices.IndexFunc(h.events, func(e string) bool { return strings.HasPrefix(e, "member-failed") }); i >= 0 {
				t.Errorf("groups of %d: %s reports %s", group, h.name, h.events[i])
			}
		}
	}
}

// The join intents of a member that has returned may be missed, while its earlier leave intent
// arrives late. No push/pull helps here.
func TestReturnedMemberRefutesItsLeaveToAMemberThatMissedTheJoin(t *testing.T) {
	w := newWorld(t, 82, 3, func(c *Config) { c.Swim.PushPullInterval = 0 })
	w.joinAll()
	w.run(10 * time.Second) // until the initial sync is over
	observer, returned := w.hosts[0], w.hosts[1]
	returned.do(func(c *Cluster, now time.Time) error {
		_, err := c.table.OnJoinIntent(c.env.At(now), 40, returned.name)
		return err
	})
	observer.do(func(c *Cluster, now time.Time) error {
		_, err := c.table.OnLeaveIntent(c.env.At(now), 30, returned.name, false)
		c.table.FollowClock(51) // messages about others have arrived
		c.endInput(now)
		return err
	})
	if got := observer.status(returned); got != "leaving" {
		t.Fatalf("after the leave intent, the member is %s", got)
	}
	limit := 2*observer.cfg.settings().LeaveTimeMax + time.Second
	w.waitFor(limit, "alive", func() bool { return observer.status(returned) == "alive" })
}
