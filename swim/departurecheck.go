package swim

import "bytes"

const (
	// departureChecksMax limits the concurrent departure checks, so that a flood of reports causes
	// no additional traffic. Further dead messages are applied without a check.
	departureChecksMax = 64
	// earlyCheckers is the average number of members that check an early death. In a larger
	// cluster, that many connections within a second could look like an attack on the host of the
	// dead member.
	earlyCheckers = 1000
)

// doubt is the reason for a departure check.
type doubt uint8

const (
	doubtLeave   doubt = iota // another member reports the leave of a member with recent contact
	doubtDeath                // the member was in contact recently, or is not suspect here
	doubtEarly                // see isEarlyDeath
	doubtMissing              // the table of a peer does not have the member as alive
	doubtMoved                // another address claims its name
)

// doubtChecks is the number of checks that must be unanswered. A single lost packet delays a stream
// by a second, and the table of a peer may be much older than a gossiped message.
var doubtChecks = [...]int{doubtLeave: 1, doubtDeath: 2, doubtEarly: 4, doubtMissing: 4, doubtMoved: 2}

// departureCheck verifies a sign that a member has departed.
type departureCheck struct {
	member      uint32
	incarnation uint32
	name, from  []byte // of the dead message; from is a copy
	doubt       doubt
	silent      int // unanswered checks
}

// needsDepartureCheck reports whether a dead message is verified before it is applied. This is the
// case if the member was in contact with this node recently, or is reported dead early or without
// having been suspect here. The sender may then be the only one that suspected it, for example
// because its own network fails.
func (n *Node) needsDepartureCheck(member uint32, r record, a failureReport) bool {
	if a.local || a.verified || !n.cfg.VerifyDepartures || member == n.self || r.status() > Suspect {
		return false
	}
	why := doubtDeath
	switch {
	case string(a.from) == n.names.info(r.info()).Name:
		why = doubtLeave
	case n.isEarlyDeath(member):
		why = doubtEarly
	}
	sudden := why == doubtDeath && r.status() == Alive
	if why != doubtEarly && !sudden && !n.recentContact(member) {
		return false
	}
	if why == doubtEarly && n.checks.departures[member] == nil && n.awaitsRefutation(member, a) {
		return true
	}
	if !n.checkDeparture(member, why, a) {
		n.stats.DeparturesUnverified++
		return false
	}
	return true
}

// checkDeparture starts a departure check, or adds the report to the one in progress. It returns
// false if there is no room.
func (n *Node) checkDeparture(member uint32, why doubt, a failureReport) bool {
	if d := n.checks.departures[member]; d != nil {
		n.stats.DeparturesRepeated++
		if d.doubt >= doubtMissing && why < doubtMissing { // a message says more than a table
			d.doubt, d.incarnation, d.from = why, a.incarnation, bytes.Clone(a.from)
		}
		return true
	}
	if len(n.checks.departures) >= departureChecksMax || !n.hasRoomForPing() {
		return false
	}
	info := n.infoOf(member)
	d := &departureCheck{
		member: member, incarnation: a.incarnation, name: []byte(info.Name), from: bytes.Clone(a.from), doubt: why,
	}
	put(&n.checks.departures, member, d)
	n.stats.DeparturesDoubted++
	d.start(n, info)
	return true
}

// doubtMember checks another member that is alive or suspect here, because of a sign other than a
// dead message. It returns false if there is no room.
func (n *Node) doubtMember(member uint32, why doubt) bool {
	r := n.table.Get(member)
	if !n.cfg.VerifyDepartures || !r.known() || r.status() > Suspect || member == n.self {
		return true
	}
	return n.checkDeparture(member, why, failureReport{incarnation: r.incarnation(), from: n.local.name})
}

// isEarlyDeath reports whether a death of a suspect was reported before the suspicion could have
// ended anywhere, because the suspect refused connections. The suspicion may have started an eighth
// of its minimum earlier at other members.
func (n *Node) isEarlyDeath(member uint32) bool {
	s := n.suspicions.byMember[member]
	return s != nil && n.cfg.RestartGrace > 0 && (n.now-s.start < int64(s.min)*7/8 || n.mayBePaused(s))
}

// awaitsRefutation reports whether this node forwards the report of an early death without a check,
// and waits one probe interval for a refutation. In a large cluster, only about earlyCheckers
// random members check the death.
func (n *Node) awaitsRefutation(member uint32, a failureReport) bool {
	s := n.suspicions.byMember[member]
	if s.reported {
		n.stats.DeparturesRepeated++
		return true
	}
	if others := n.others(); others <= earlyCheckers || n.rng.IntN(others) < earlyCheckers {
		return false
	}
	s.reported, s.reporter = true, string(a.from)
	n.limitSuspicion(s, n.now+int64(n.cfg.ProbeInterval))
	n.postponeDepartureCheck(member, s)
	n.broadcastDead(member, a)
	return true
}

// limitSuspicion lets a suspicion expire at the given time at the latest.
func (n *Node) limitSuspicion(s *suspicion, end int64) {
	s.limit = end
	n.timers.move(s.timer, max(n.now, s.end()))
}

func (d *departureCheck) start(n *Node, info *Info) {
	n.startCheck(d.member, info, d, int64(n.cfg.ProbeTimeout), d.trustsRefusal(n))
}

// trustsRefusal reports whether a refused connection confirms the report.
func (d *departureCheck) trustsRefusal(n *Node) bool {
	reported := d.doubt == doubtDeath || d.doubt == doubtEarly
	return n.cfg.RestartGrace > 0 && !n.streams.refusing.has(d.member) &&
		(reported || d.doubt == doubtMissing && n.hasProvenPort(d.member))
}

// appendReport appends the dead message, if there was one.
func (d *departureCheck) appendReport(_ *Node, dst []byte) []byte {
	if d.doubt >= doubtMissing {
		return dst
	}
	return AppendDead(dst, &DeadMessage{Incarnation: d.incarnation, Node: d.name, From: d.from})
}

// deadline ends the check of a member that responds. A member that leaves also responds, but does
// not refute; its leave is applied after the timeout. A suspect that refuses connections is dead
// unless an ack follows soon. Without a suspicion, helpers are asked first.
func (d *departureCheck) deadline(n *Node, c *check) int64 {
	switch {
	case c.answered() && d.doubt != doubtLeave:
		return n.now
	case c.refusedAt != 0 && d.trustsRefusal(n) && n.table.Get(d.member).status() == Suspect:
		return min(c.end, 2*c.refusedAt-c.start+refusedAckSlack)
	}
	return c.end
}

// conclude applies a departure that was not refuted in time.
func (d *departureCheck) conclude(n *Node, c *check) {
	r := n.table.Get(d.member)
	present := n.isAt(d.member, c.info) && r.status() <= Suspect
	denied := c.answered() && d.doubt != doubtLeave || d.incarnation < r.incarnation()
	refused := c.refusedAt != 0 && d.trustsRefusal(n)
	if d.silent++; n.absence.stalledUntil > c.start { // the ack may be lost
		d.silent, refused = 0, false
	}
	if present && !denied && !refused && d.silent < doubtChecks[d.doubt] {
		d.start(n, c.info)
		return
	}
	delete(n.checks.departures, d.member)
	switch {
	case !present:
	case denied:
		n.stats.DeparturesDenied++
		n.absence.confirm(d.member)
	default:
		d.apply(n, refused)
	}
	n.checkUnconfirmed()
}

// apply handles a member that has not answered. Silence proves neither an early death nor a move.
// The member is then suspect for the minimum time, since no confirmations will arrive.
func (d *departureCheck) apply(n *Node, refused bool) {
	if d.doubt == doubtMoved {
		n.suspect(d.member, failureReport{incarnation: d.incarnation, from: d.from, local: true})
	}
	if s := n.suspicions.byMember[d.member]; s != nil && (d.doubt == doubtMoved || d.doubt == doubtEarly && !refused) {
		if d.doubt == doubtEarly {
			s.reporter = string(d.from)
		} else {
			s.moved = true
		}
		n.limitSuspicion(s, s.start+int64(s.min))
		return
	}
	n.dead(d.member, failureReport{incarnation: d.incarnation, from: d.from, verified: true, refused: refused})
}
