package swim

import "time"

const (
	// suspectChecksMax limits the suspects that this node checks concurrently. After a partition,
	// most members may be suspect.
	suspectChecksMax = 64
	// silentIntervals is the number of probe intervals for which the checks of this node must have
	// been unanswered before it declares a suspect dead.
	silentIntervals = 3
	// refusedInterval is the time between two checks of a suspect that refuses connections.
	refusedInterval = int64(500 * time.Millisecond)
	// refusedConfirm is how long a suspect must refuse connections until this node confirms the
	// suspicion.
	refusedConfirm = int64(time.Second)
	// refusedAckSlack is how much longer than a refused connection an ack may take.
	refusedAckSlack = int64(10 * time.Millisecond)
)

// suspectCheck checks a suspect again and again until the suspicion ends.
//
// Each ping contains the suspicion, so that the suspect can refute it. A host that received nothing
// for a few seconds has missed the gossip, and the next probe may come too late.
//
// If the host of the suspect refuses connections, the host is up, and no agent listens. If this
// lasts for Config.RestartGrace, the suspect is dead. Silence has many causes. It proves nothing,
// and the suspicion takes its usual time.
type suspectCheck struct {
	member      uint32
	suspicion   *suspicion
	silentSince int64 // no check has been answered since then
	// refusedSince is the start of the present series of refusals, or 0. A series that includes the
	// first check began with the probe that failed.
	refusedSince int64
	asked        bool // the first check has been started
	confirmed    bool // this node has confirmed the suspicion
}

// checksSuspects reports whether the node asks suspects itself. Only variants for studies do not.
func (n *Node) checksSuspects() bool {
	return !n.cfg.Variant.NoBuddy && !n.cfg.Variant.SuspectsNotAsked
}

// startSuspectCheck starts to check a suspect after a delay.
func (n *Node) startSuspectCheck(member uint32, s *suspicion, delay int64) {
	if !n.checksSuspects() {
		return
	}
	if n.suspicions.checks >= suspectChecksMax || !n.hasRoomForPing() {
		n.stats.SuspectsUnasked++
		return
	}
	n.suspicions.checks++
	s.check = &suspectCheck{
		member: member, suspicion: s, silentSince: n.now + delay,
		refusedSince: n.now + delay - int64(n.cfg.ProbeInterval-n.cfg.ProbeTimeout),
	}
	if s.check.silentSince > s.end() {
		s.check.refusedSince = 0
	}
	n.addCheck(member, n.infoOf(member), s.check, delay+n.rng.Int64N(n.suspectCheckInterval()))
}

// suspectCheckInterval returns the time between two checks of a silent suspect. Each witness sends
// about one ping in a probe interval, or more if there are few.
func (n *Node) suspectCheckInterval() int64 {
	checkers := min(n.others(), witnesses)
	return max(int64(n.cfg.ProbeTimeout), int64(n.cfg.ProbeInterval)*int64(checkers)/witnesses)
}

func (q *suspectCheck) isCurrent(n *Node) bool { return n.suspicions.byMember[q.member] == q.suspicion }

func (q *suspectCheck) appendReport(n *Node, dst []byte) []byte {
	if !q.isCurrent(n) {
		return dst
	}
	return AppendSuspect(dst, &SuspectMessage{
		Incarnation: n.table.Get(q.member).incarnation(),
		Node:        []byte(n.names.name(q.member)), From: []byte(q.suspicion.accusers[0]),
	})
}

// deadline shortens a check that was refused: the next one follows after refusedInterval, or when
// the grace period ends.
func (q *suspectCheck) deadline(n *Node, c *check) int64 {
	if c.answered() {
		q.silentSince = n.now
	}
	if !q.isRefused(n, c) {
		return c.end
	}
	if q.refusedSince == 0 || q.refusedSince < n.absence.stalledUntil {
		q.refusedSince = n.now
	}
	end := min(c.end, c.start+refusedInterval)
	if grace := q.refusedSince + int64(n.cfg.RestartGrace); grace > c.start {
		end = min(end, grace)
	}
	if n.now-q.refusedSince >= int64(n.cfg.RestartGrace) && n.trustsRefusals(q) { // the last check
		end = min(end, 2*n.now-c.start+refusedAckSlack)
	}
	return end
}

// isRefused reports whether c shows that no agent listens at the address of the suspect.
func (q *suspectCheck) isRefused(n *Node, c *check) bool {
	return c.refusedAt != 0 && !c.answered() && n.cfg.RestartGrace > 0 && !n.hasManySuspects() &&
		!n.streams.refusing.has(q.member)
}

// conclude evaluates a check and starts the next one.
func (q *suspectCheck) conclude(n *Node, c *check) {
	switch {
	case !q.asked || !q.isCurrent(n):
	case q.isRefused(n, c) && q.refusedSince != 0:
		n.judgeRefusals(q, c.refusedAt-q.refusedSince)
	default:
		q.refusedSince = 0
		if n.cfg.ToleratedPause > 0 && n.showsSilence(c) {
			n.confirm(q.member, failureReport{incarnation: n.table.Get(q.member).incarnation(), from: n.local.name})
		}
	}
	if !q.isCurrent(n) {
		n.suspicions.checks--
		return
	}
	if c.answered() {
		n.ExpeditePushPulls(1) // HashiCorp Serf does not repeat a refutation
	}
	q.asked = true
	if n.blocked.on {
		n.addCheck(q.member, c.info, q, n.suspectCheckInterval())
		return
	}
	n.stats.SuspectsAsked++
	n.startCheck(q.member, c.info, q, n.suspectCheckInterval(), n.cfg.RestartGrace > 0 && !n.hasManySuspects())
}

// judgeRefusals confirms the suspicion of a member that has refused connections for the given time,
// and declares it dead after the grace period.
func (n *Node) judgeRefusals(q *suspectCheck, refused int64) {
	r := n.table.Get(q.member)
	a := failureReport{incarnation: r.incarnation(), from: n.local.name, local: true, refused: true}
	if refused >= refusedConfirm && !q.confirmed {
		q.confirmed = true
		n.confirm(q.member, a)
	}
	if refused < max(int64(n.cfg.RestartGrace), refusedConfirm) || !n.trustsRefusals(q) {
		return
	}
	n.stats.SuspectsRefused++
	n.out.event(Event{Kind: EventRefused, Info: n.names.info(r.info()),
		Confirmations: q.suspicion.confirmed, RTT: time.Duration(refused)})
	n.dead(q.member, a)
}

// trustsRefusals reports whether refused connections prove that the suspect is dead, and not that
// the network fails.
//
// The suspect must not have sent anything since then. It must have accepted streams before, and
// enough other members must have confirmed the suspicion. These two conditions do not apply if
// the suspect has probably moved: members that have its new address do not confirm the suspicion.
func (n *Node) trustsRefusals(q *suspectCheck) bool {
	proven := n.hasProvenPort(q.member) && q.suspicion.confirmed >= q.suspicion.wanted
	return (q.suspicion.moved || proven) && n.probes.health.score == 0 && n.contacts.lastContact(q.member) < q.refusedSince
}

// hasManySuspects reports whether more than a tenth of the other members are suspect, and more than
// one. A firewall may then separate parts of the cluster.
func (n *Node) hasManySuspects() bool { return n.table.count[Suspect] > max(1, n.others()/10) }

// verdictAt returns the earliest time at which this node may declare a suspect dead whose suspicion
// has expired. A refutation that has not arrived is not evidence. Only checks of this node are, and
// only while it is running and in contact with other members.
//
// A node that is not a witness starts its checks now. It waits one probe interval first, in which
// the dead message of a witness usually arrives.
func (n *Node) verdictAt(member uint32, s *suspicion) int64 {
	interval, a := int64(n.cfg.ProbeInterval), &n.absence
	if !n.checksSuspects() || s.reported || interval == 0 {
		return a.afterStall(n.stallThreshold())
	}
	if s.check == nil {
		if n.startSuspectCheck(member, s, interval); s.check == nil {
			return n.now + interval
		}
	}
	at := max(s.check.silentSince, a.stalledUntil) + min(silentIntervals*interval, int64(s.min))
	// Otherwise all others may be dead.
	if n.now < s.start+int64(s.max) && n.table.count[Alive] > 1 {
		if n.now-a.contactAt > n.contactGapMax() {
			return n.now + interval/2
		}
		if a.isolatedUntil > s.start { // the suspicion may have had no reason until then
			return max(at, a.isolatedUntil+int64(s.min))
		}
	}
	return at
}
