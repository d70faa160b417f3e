package swim

import (
	"math/rand/v2"
	"testing"
	"time"
	"unsafe"

	"serf/sim/testutil"
)

// nameList returns the names of the members of a state, sorted.
func nameList(s *State) (list string) {
	for _, m := range s.Members {
		list += m.Info.Name
	}
	return list
}

// After a long stall, a node sends only members that were confirmed by a peer or by their own
// packets.
func TestStateAfterAStallHasConfirmedMembersOnly(t *testing.T) {
	for _, c := range []struct {
		stall time.Duration
		lists string
	}{{10 * time.Second, "abcde"}, {20 * time.Second, "a"}, {time.Hour, "a"}} {
		w := newWorld(t)
		actors := w.cluster(5, nil)
		a, b := actors[0], actors[1]
		gone := actors[4]
		a.stopped, gone.stopped = true, true
		w.run(c.stall)
		a.HandleDeadline(w.now)
		want(t, "after "+c.stall.String(), nameList(a.sync.LocalState(false)), c.lists)
		a.stopped = false
		w.drain(a)
		w.run(30 * time.Second)
		for _, o := range []*actor{a, b} {
			want(t, "alive members at "+o.name, o.Stats().Alive, 4)
		}
		want(t, "unconfirmed members later", a.peers.Absence.Unconfirmed(), 0)
		want(t, "stalls", a.Stats().Stalls, 1)
	}
}

// On Linux, the monotonic clock stops while a host is suspended, so that no timer is late.
func TestSuspensionIsSeenInTheWallClock(t *testing.T) {
	now := time.Now()
	n, err := New(testConfig("m0", 1), now, rand.New(rand.NewPCG(3, 4)))
	want(t, "error", err, nil)
	want(t, "error", n.HandleState(now, Accepted(1), clusterState(5)), nil)
	n.HandleDeadline(now)
	want(t, "stalls of a host that was not suspended", n.Stats().Stalls, 0)
	for count := testutil.LoopLimit(t, 100_000); !n.isProbing(); count() {
		now = now.Add(10 * time.Millisecond)
		n.HandleDeadline(now)
	}
	// Package time has no way to advance the wall clock alone. Its seconds start at bit 30.
	before := now
	*(*uint64)(unsafe.Pointer(&now)) += 3600 << 30
	want(t, "advance of the two clocks", [2]time.Duration{now.Round(0).Sub(before), now.Sub(before)}, [2]time.Duration{time.Hour, 0})
	n.HandleDeadline(now.Add(time.Millisecond))
	n.HandleDeadline(now.Add(time.Second))
	want(t, "suspects, since the answer to the probe may be lost", n.Stats().Suspect, 0)
	want(t, "stalls", n.Stats().Stalls, 1)
	want(t, "listed members", nameList(n.sync.LocalState(false)), "m0")
}

// A ping that verifies a report is repeated after a stall, because its ack may be lost.
func TestStallDoesNotConfirmADeparture(t *testing.T) {
	w := newWorld(t)
	a := w.cluster(5, nil)[0]
	m, _ := a.Lookup("b")
	w.inject(a, deadOf("b", m.Incarnation, "c"))
	want(t, "departure checks", a.judge.Load().DepartureChecks, 1)
	w.deliveries = nil // the ping and its ack
	w.now = w.now.Add(5 * time.Second)
	w.run(5 * time.Second)
	want(t, "status", a.status("b"), "alive")
	want(t, "reported departures", len(a.eventsAbout(EventLeave, "b")), 0)
	want(t, "departure checks later", a.judge.Load().DepartureChecks, 0)
}

func TestStallDoesNotRejectAClaim(t *testing.T) {
	w, gone, outdated := newReapedCluster(t, 5, false, nil)
	back := w.add(gone.name, func(c *Config) { c.Advertise = gone.addr })
	back.addr = gone.addr
	a := w.actors[0]
	w.inject(a, outdated)
	for range claimCheckTries {
		want(t, "claim checks", a.judge.Load().ClaimChecks, 1)
		w.deliveries = nil
		w.now = w.now.Add(5 * time.Second)
		a.HandleDeadline(w.now)
		w.drain(a)
	}
	w.run(time.Second)
	want(t, "status", a.status(gone.name), "alive")
}
