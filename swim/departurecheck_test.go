package swim

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/peers"
)

// inject passes b to a, from an address that is not a member.
func (w *world) inject(a *actor, b []byte) {
	w.t.Helper()
	handleMessage(w.t, a.Node, w.now, b)
	w.drain(a)
}

// Ten forged packets per second that declare a live member dead or left must not remove it
// anywhere.
func TestForgedDeparturesAreRefuted(t *testing.T) {
	for _, from := range []string{"b", "c", "x"} {
		t.Run("from "+from, func(t *testing.T) {
			w := newWorld(t)
			actors := w.cluster(3, nil)
			a := actors[0]
			for range 100 {
				m, _ := a.Lookup("b")
				w.inject(a, deadOf("b", m.Incarnation, from))
				w.run(100 * time.Millisecond)
			}
			w.run(a.cfg.ProbeTimeout)
			for _, o := range actors {
				want(t, "departures that "+o.name+" saw", len(o.eventsAbout(EventLeave, "b")), 0)
				want(t, "status at "+o.name, statusOfMember(o.Node, "b"), Alive)
			}
			if s := a.Stats(); s.DeparturesDenied == 0 || s.DeparturesDenied > s.DeparturesDoubted {
				t.Errorf("denied %d of %d departures, want some", s.DeparturesDenied, s.DeparturesDoubted)
			}
			want(t, "departure checks left", a.judge.Load().DepartureChecks, 0)
		})
	}
}

// A reported death is applied without a check if there was no recent contact, and no member reports
// deaths early.
func TestDeathWithoutRecentContactIsApplied(t *testing.T) {
	w := newWorld(t)
	a, b := w.cluster(3, func(c *Config) { c.RestartGrace = 0 })[0], w.actors[1]
	b.stopped = true
	w.run(4500 * time.Millisecond)
	m, _ := a.Lookup("b")
	w.inject(a, deadOf("b", m.Incarnation, "c"))
	want(t, "status", statusOfMember(a.Node, "b"), Dead)
}

// A member that is reported dead without having been suspect may have had no chance to refute.
func TestSuddenDeathIsVerified(t *testing.T) {
	for _, alive := range []bool{true, false} {
		w := newWorld(t)
		a, b := w.cluster(3, nil)[0], w.actors[1]
		a.peers.Contacts = peers.NewContacts(&a.table.Table, a.cfg.ProbeInterval, true)
		b.stopped = !alive
		m, _ := a.Lookup("b")
		w.inject(a, deadOf("b", m.Incarnation, "c"))
		want(t, "status immediately", statusOfMember(a.Node, "b"), Alive)
		w.run(2*a.cfg.ProbeTimeout + time.Millisecond)
		want(t, fmt.Sprintf("alive after two checks, when that is %v", alive), statusOfMember(a.Node, "b") == Alive, alive)
	}
}

// The death of a member that was just in contact is applied after two checks.
func TestDeathAfterRecentContactIsVerified(t *testing.T) {
	w := newWorld(t)
	a, b := w.cluster(3, nil)[0], w.actors[1]
	for count := testutil.LoopLimit(t, 100_000); a.env.Now()-a.peers.Contacts.Last(memberOf(a.Node, "b")) > int64(time.Second); count() {
		w.run(10 * time.Millisecond)
	}
	b.stopped = true
	m, _ := a.Lookup("b")
	w.inject(a, deadOf("b", m.Incarnation, "c"))
	want(t, "status immediately", statusOfMember(a.Node, "b"), Alive)
	w.run(2*a.cfg.ProbeTimeout + time.Millisecond)
	want(t, "status after two checks", statusOfMember(a.Node, "b"), Dead)
	want(t, "doubted", a.Stats().DeparturesDoubted, 1)
}

// A leave is applied although the member still acks pings.
func TestLeaveIsApplied(t *testing.T) {
	w := newWorld(t)
	actors := w.cluster(5, nil)
	b := actors[1]
	b.Leave(w.now)
	w.drain(b)
	w.run(2 * time.Second)
	for _, a := range actors {
		want(t, "status at "+a.name, statusOfMember(a.Node, "b"), Left)
		want(t, "leaves that "+a.name+" saw", len(a.eventsAbout(EventLeave, "b")), 1)
	}
}

func memberOf(n *Node, name string) uint32 {
	member, _ := n.table.Find(name)
	return member
}

// newReapedCluster returns a cluster that has removed its last member, and an outdated state that
// contains it.
func newReapedCluster(t *testing.T, size int, leave bool, change func(*Config)) (w *world, gone *actor, outdated []byte) {
	t.Helper()
	w = newWorld(t)
	actors := w.cluster(size, change)
	gone = actors[size-1]
	m, _ := gone.Lookup(gone.name)
	outdated = AppendAlive(nil, &AliveMessage{Incarnation: m.Incarnation, Node: []byte(gone.name), Addr: gone.addr, Versions: m.Info.Versions[:]})
	if leave {
		gone.Leave(w.now)
		w.drain(gone)
		w.run(time.Second)
	}
	gone.stopped = true
	w.run(time.Minute)
	for _, a := range actors[:size-1] {
		want(t, "status of the departed member at "+a.name, a.status(gone.name), "unknown")
		a.events = nil
	}
	return w, gone, outdated
}

// After a suspension, a host with HashiCorp Serf reports departed members as alive.
func TestOutdatedClaimDoesNotReviveADepartedMember(t *testing.T) {
	for _, leave := range []bool{true, false} {
		w, gone, outdated := newReapedCluster(t, 5, leave, nil)
		for _, a := range w.actors[:4] {
			w.inject(a, outdated)
		}
		w.run(20 * time.Second)
		for _, a := range w.actors[:4] {
			want(t, "joins that "+a.name+" saw", len(a.eventsAbout(EventJoin, gone.name)), 0)
			want(t, "inquiries left at "+a.name, a.judge.Load().ClaimChecks, 0)
		}
	}
}

func TestClaimIsAppliedAfterAck(t *testing.T) {
	for _, leave := range []bool{true, false} {
		for _, packetsLost := range []bool{false, true} {
			w, gone, outdated := newReapedCluster(t, 5, leave, nil)
			back := w.add(gone.name, func(c *Config) { c.Advertise = gone.addr })
			back.addr = gone.addr
			w.lose = func(from, to *actor, stream bool) bool { return packetsLost && !stream && (from == back || to == back) }
			w.inject(w.actors[0], outdated)
			w.run(2 * time.Second)
			want(t, fmt.Sprintf("status after a leave %v, packets lost %v", leave, packetsLost), w.actors[0].status(gone.name), "alive")
		}
	}
}

// The member leaves while it is probed, and restarts on another host before the probe ends.
func TestProbeOfAPreviousAddressSuspectsNoMember(t *testing.T) {
	n := newNode(t, testConfig("a", 1))
	handleMessage(t, n, epoch, aliveOf(2, "b", 5))
	now := epoch
	for count := testutil.LoopLimit(t, 100_000); !n.isProbing(); count() {
		now, _ = n.NextDeadline()
		n.HandleDeadline(now)
	}
	handleMessage(t, n, now, deadOf("b", 5, "b"))
	handleMessage(t, n, now.Add(300*time.Millisecond), aliveOf(3, "b", 1))
	n.HandleDeadline(now.Add(500 * time.Millisecond))
	n.HandleDeadline(now.Add(time.Second))
	want(t, "status of b", n.Stats().Alive, 2)
	want(t, "health", n.health.Score(), 0)
	want(t, "probes without a result", n.Stats().ProbesMoved, 1)
}
