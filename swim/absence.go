package swim

import (
	"math"
	"time"
)

// absence describes the last times at which the node was out of contact: because its network was
// down, or because the process did not run (a stall). What it did not receive then is not evidence.
//
// During a long absence, members may depart, and the others remove them after
// Config.GossipToTheDeadTime. If this node then listed them as alive, all members would add them
// again. Its push/pulls therefore contain only confirmed members: those that sent a packet since,
// or that a peer lists as alive. It checks the others after the next push/pull.
//
// Invariant, checked by checkInvariants: unconfirmedCount is the number of known members in
// unconfirmed.
type absence struct {
	contactAt     int64         // when the node last received anything
	isolatedUntil int64         // end of the last time without contact, see contactGapMax
	stalledUntil  int64         // end of the last stall
	overdueTimer  int64         // deadline that showed the stall
	suspended     time.Duration // how far the monotonic clock is behind, see ClockBase.Suspended

	marked           bool // the present absence has made all members unconfirmed
	unsynced         bool // there was no push/pull since then
	unconfirmed      memberSet
	unconfirmedCount int
	unchecked        uint32 // member index at which checkUnconfirmed continues
}

// stallThreshold returns how late a timer may fire before this counts as a process stall.
func (n *Node) stallThreshold() int64 {
	if n.cfg.Variant.TrustLate {
		return math.MaxInt64
	}
	return max(int64(n.cfg.ProbeInterval), int64(time.Second))
}

// contactGapMax returns how long a node with a working network receives nothing at most. It gets an
// ack or a nack in each probe interval.
func (n *Node) contactGapMax() int64 { return 2 * int64(n.cfg.ProbeInterval) }

// detectAbsence detects that the process did not run, because a timer is overdue or the host was
// suspended, and that the table may be outdated.
func (n *Node) detectAbsence(now time.Time, t int64) {
	a, due := &n.absence, n.timers.due()
	stalled := t - due
	if suspended := n.clock.Suspended(now); suspended != a.suspended {
		stalled = max(stalled, int64(suspended-a.suspended))
		a.suspended = suspended
	}
	if stalled > n.stallThreshold() {
		a.stalledUntil = t
		if due != a.overdueTimer { // a new stall: packets are handled before overdue timers
			a.overdueTimer = due
			n.stats.Stalls++
		} else {
			stalled = 0
		}
	}
	if n.probes.started {
		stalled = max(stalled, t-a.contactAt)
	}
	// Peers remember a departure for GossipToTheDeadTime. The other half of that time remains to
	// learn about it.
	if stalled > int64(n.cfg.GossipToTheDeadTime)/2 && stalled > max(n.stallThreshold(), n.contactGapMax()) &&
		!a.marked && n.others() > 0 {
		n.markUnconfirmed()
	}
}

// noteTraffic notes that the network of the node works.
func (n *Node) noteTraffic() {
	a := &n.absence
	if n.now-a.contactAt > n.contactGapMax() {
		a.isolatedUntil = n.now
	}
	if a.contactAt = n.now; a.marked {
		a.marked = false
		n.ExpeditePushPulls(earlyPushPullsMax + 1) // the first peers may have departed
	}
}

// afterStall returns the time that is d after the last stall, or 0 if there was none. Until then, a
// refutation may wait in the socket.
func (a *absence) afterStall(d int64) int64 {
	if a.stalledUntil == 0 {
		return 0
	}
	return a.stalledUntil + d
}

// markUnconfirmed marks all other members as unconfirmed.
func (n *Node) markUnconfirmed() {
	a := &n.absence
	a.marked, a.unsynced = true, true
	a.unconfirmed, a.unconfirmedCount = make(memberSet, 0, n.table.Cap()/64+1), 0
	for member := range n.table.Cap() {
		if member != n.self && n.table.Get(member).known() {
			a.unconfirmed.add(member)
			a.unconfirmedCount++
		}
	}
	n.stats.Absences++
	n.out.event(Event{Kind: EventAbsent})
	if n.local.leaving {
		return
	}
	n.gossip.queue.Clear() // earlier updates may be wrong
	self := n.state(n.table.Get(n.self))
	id := n.broadcastAlive(self.Info, self.Incarnation, n.local.metaID != 0)
	if n.local.metaID != 0 {
		n.local.metaID = id
	}
}

// confirm notes that a member is still known since the last absence.
func (a *absence) confirm(member uint32) {
	if a.unconfirmedCount > 0 && a.unconfirmed.has(member) {
		a.unconfirmed.remove(member)
		a.unconfirmedCount--
	}
}

// confirmMembers confirms all members that a peer lists as alive or suspect.
func (n *Node) confirmMembers(s *State) {
	n.absence.unsynced, n.absence.unchecked = false, 0
	if n.absence.unconfirmedCount == 0 {
		return
	}
	for i := range s.Members {
		if m := &s.Members[i]; m.Status <= Suspect {
			if member, ok := n.names.find(m.Info.Name); ok {
				n.absence.confirm(member)
			}
		}
	}
}

// checkUnconfirmed checks the members that a push/pull has not confirmed, as far as there is room.
func (n *Node) checkUnconfirmed() {
	a := &n.absence
	for ; !a.unsynced && a.unconfirmedCount > 0 && a.unchecked < n.table.Cap(); a.unchecked++ {
		if a.unconfirmed.has(a.unchecked) && !n.doubtMember(a.unchecked, doubtMissing) {
			return
		}
	}
}

// IsUnconfirmed reports whether a member may have departed while this node was out of contact.
// Push/pulls do not contain it until another member or an ack confirms that it is alive.
func (n *Node) IsUnconfirmed(name string) bool {
	if n.absence.unconfirmedCount == 0 {
		return false
	}
	member, ok := n.names.find(name)
	return ok && n.absence.unconfirmed.has(member)
}

// withoutUnconfirmed returns the members that are not unconfirmed.
func (n *Node) withoutUnconfirmed(members []MemberState) []MemberState {
	if n.absence.unconfirmedCount == 0 {
		return members
	}
	confirmed := make([]MemberState, 0, len(members)-n.absence.unconfirmedCount)
	for _, m := range members {
		if !n.IsUnconfirmed(m.Info.Name) {
			confirmed = append(confirmed, m)
		}
	}
	return confirmed
}
