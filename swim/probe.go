package swim

import (
	"net/netip"
	"time"
)

// prober probes all members in random order, one at a time.
type prober struct {
	current probe
	order   permutation
	health  awareness
	started bool // the timer was armed since there are other members
}

// probe is the periodic check that is in progress. It tries the other paths after the probe
// timeout. The result is decided at the end of the probe window, which lasts ProbeInterval ×
// (health score + 1). The next probe starts only then, so a node in bad health probes less often.
type probe struct {
	open        bool
	unsent      bool   // the driver could not send the direct ping
	incarnation uint32 // of the target at the start
	check
}

// awareness is the local health score of Lifeguard. It grows when failures may be caused by this
// host. 0 is healthy. A higher score extends the probe window.
type awareness struct{ score, max int }

// adjust adds delta and keeps the score within 0 and max-1.
func (a *awareness) adjust(delta int) { a.score = min(max(a.score+delta, 0), a.max-1) }

// scale returns window × (score + 1).
func (a *awareness) scale(window int64) int64 { return window * int64(a.score+1) }

// armProbe arms the timer of the next probe if there are other members and no probe is open. The
// first probe starts at a random time within the first interval, each later one an interval after
// the last.
func (n *Node) armProbe() {
	if n.timers.armed(TimerProbe) || n.probes.current.open || n.cfg.ProbeInterval == 0 {
		return
	}
	if n.others() == 0 {
		n.probes.started = false
		return
	}
	at := n.nextProbeAt()
	if !n.probes.started {
		at = n.now + n.rng.Int64N(int64(n.cfg.ProbeInterval))
		n.absence.contactAt = n.now
	}
	n.probes.started = true
	n.timers.arm(TimerProbe, max(at, n.now))
}

// fireProbe starts the next probe.
func (n *Node) fireProbe() {
	member, ok := n.nextTarget()
	if !ok {
		return
	}
	if n.probesStalest() {
		member = n.stalest(member)
		n.contacts.times(member).probed = n.now
	}
	n.acks.lastUnacked = n.unackedCount() > 0 && n.isUnacked(member)
	r := n.table.Get(member)
	p := &n.probes.current
	*p = probe{open: true, incarnation: r.incarnation(), check: check{
		sequence: n.newSequence(), member: member, info: n.names.info(r.info()),
		start: n.now, end: n.now + n.probes.health.scale(int64(n.cfg.ProbeInterval)),
		helpers: p.helpers[:0],
	}}
	n.stats.Probes++
	if n.probes.health.score > 0 {
		n.stats.ProbesDegraded++
	}
	n.timers.arm(TimerProbeLate, p.start+n.probeTimeout())
	n.timers.arm(TimerProbeEnd, p.end)
	defer n.testStream()
	defer n.watchSuccessor()
	e := n.sendPing(p.info, p.sequence, n.digestRequest())
	e.Probe = p.sequence
	if r.status() == Suspect && !n.cfg.Variant.NoBuddy { // it can refute immediately
		e.Batch.Body = AppendSuspect(e.Batch.Body,
			&SuspectMessage{Incarnation: r.incarnation(), Node: []byte(p.info.Name), From: n.local.name})
		endMessage(&e.Batch)
		return
	}
	n.addBroadcasts(e)
}

// nextTarget returns the next member to probe. Each round contains every member once, in random
// order. Departed members are reaped between rounds, so that a large cluster remembers them longer
// than messages about them circulate.
func (n *Node) nextTarget() (uint32, bool) {
	for passes := 0; passes < 2; {
		member, ok := n.probes.order.next()
		if !ok {
			passes++
			if n.mayReap() {
				n.reap()
			}
			n.probes.order.begin(n.table.Cap(), n.rng)
			continue
		}
		r := n.table.Get(member)
		if r.known() && r.status() <= Suspect && member != n.self && !n.skipsProbe(member) {
			return member, true
		}
	}
	return 0, false
}

// HandleUnsent reports that the driver could not send the packet with this Effect.Probe number. The
// probe continues immediately as if its timeout had passed. A path test ends.
func (n *Node) HandleUnsent(now time.Time, sequence uint32) {
	n.beginInput(now)
	if p := &n.probes.current; p.open && p.sequence == sequence && !p.late {
		p.unsent = true
		n.stats.ProbesUnsent++
		n.timers.disarm(TimerProbeLate)
		n.fireProbeLate()
	} else if ping := n.pings.own[sequence]; ping != nil && ping.pathTest != 0 {
		n.finishPathTest(sequence, ping.info.Addr, ErrUnsent)
	}
	n.endInput()
}

// fireProbeLate tries the other paths, because the direct ping was not acked in time. It also
// repeats that ping, now and later in the window. Otherwise, a few lost packets would make a
// healthy member suspect, and a node would notice late that its network works again.
func (n *Node) fireProbeLate() {
	p := &n.probes.current
	next := n.now + int64(n.cfg.ProbeInterval)
	if !p.late {
		next = min(next, n.now+(p.end-n.now)/2)
		n.out.event(Event{Kind: EventProbeLate, Info: p.info})
		// Nacks only affect the health score, which is constant if its maximum is 0.
		n.askHelpers(&p.check, n.probes.health.max > 1, nil)
		if n.pingOverStream(&p.check, n.digestRequest()) {
			n.stats.ProbeStreams++
		}
	}
	if n.cfg.Variant.PingsNotRepeated {
		return
	}
	n.addBroadcasts(n.sendPing(p.info, p.sequence, n.digestRequest()))
	if n.now < next && next < p.end {
		n.timers.arm(TimerProbeLate, next)
	}
}

// onProbeAck ends the probe successfully if the ack comes from the target or a helper.
func (n *Node) onProbeAck(from netip.AddrPort, m *Ack) {
	p := &n.probes.current
	if !n.acceptAck(&p.check, from) {
		return
	}
	if p.late {
		n.stats.ProbeLateAcks++
	} else {
		n.stats.ProbeAcks++
		n.reportPingAcked(p.member, p.info, p.start, m.Payload)
	}
	if p.direct {
		n.noteContact(p.member)
	}
	if p.direct && (!p.isHelper(from) || len(m.Digest) > 0) { // members may share an IP address
		n.reportDigest(&p.check, m.Digest)
	}
	n.probeSucceeded()
}

// probeSucceeded ends the probe of a live member.
func (n *Node) probeSucceeded() {
	n.noteTargetAcked()
	n.gossip.noteAck(n.probes.current.late)
	if !n.probes.current.unsent {
		n.probes.health.adjust(-1)
	}
	n.closeProbe()
}

// closeProbe ends the probe without a result.
func (n *Node) closeProbe() {
	n.probes.current.open = false
	n.timers.disarm(TimerProbeLate)
	n.timers.disarm(TimerProbeEnd)
	n.closeCheck(&n.probes.current.check)
}

func (n *Node) onNack(from netip.AddrPort, b []byte) error {
	m, err := DecodeNack(b)
	if err != nil {
		return n.malformed(err)
	}
	p := &n.probes.current
	if !p.open || p.sequence != m.Sequence {
		n.stats.StaleNack++
		return nil
	}
	for i := range p.helpers {
		if h := &p.helpers[i]; !h.nacked && sameHost(h.addr.Addr(), from) {
			h.nacked = true
			n.stats.ProbeNacks++
			return nil
		}
	}
	n.stats.NackSource++
	return nil
}

// fireProbeEnd ends the probe window: no ack has arrived by packet. If the process was stalled
// meanwhile, acks may have been lost, so the target is not suspected.
func (n *Node) fireProbeEnd() {
	p := &n.probes.current
	if n.absence.stalledUntil > p.start {
		n.stats.ProbesVoid++
		n.probes.health.adjust(1)
		n.closeProbe()
		return
	}
	if p.streamed {
		n.stats.ProbeStreamAcks++
		n.out.event(Event{Kind: EventUDPFailed, Info: p.info})
		n.probeSucceeded()
		return
	}
	if !n.isAt(p.member, p.info) {
		n.stats.ProbesMoved++
		n.closeProbe()
		return
	}
	n.stats.ProbeFailures++
	n.noteTargetFailed()
	n.out.event(Event{Kind: EventProbeFailed, Info: p.info})
	n.probes.health.adjust(n.healthPenalty())
	n.closeProbe()
	a := failureReport{incarnation: p.incarnation, from: n.local.name, local: true}
	if n.cfg.Variant.NoSuspicion {
		n.dead(p.member, a)
		return
	}
	n.suspect(p.member, a)
}

// healthPenalty returns how much a failed probe raises the local health score: by one for each
// missing nack, since these helpers could not be reached either. If other helpers sent nacks, a
// helper that was overdue before may have failed itself and does not count. A refused
// connection shows that the network of this node works.
func (n *Node) healthPenalty() int {
	if n.probes.current.refusedAt != 0 && n.cfg.RestartGrace > 0 {
		return 0
	}
	nacks, missed, down := 0, 0, 0
	for _, h := range n.probes.current.helpers {
		switch {
		case !h.wantNack:
		case h.nacked:
			nacks++
		case n.overdueContact(h.member):
			down++
		default:
			missed++
		}
	}
	if nacks == 0 {
		missed += down
	}
	if nacks+missed+down == 0 || n.cfg.Variant.BlameBoth {
		missed++
	}
	return missed
}

// probeTimeout returns how long the direct ping of a new probe may take.
func (n *Node) probeTimeout() int64 {
	if n.cfg.Variant.ScaleAll {
		return n.probes.health.scale(int64(n.cfg.ProbeTimeout))
	}
	return int64(n.cfg.ProbeTimeout)
}

// nextProbeAt returns the start of the next probe.
func (n *Node) nextProbeAt() int64 {
	interval := int64(n.cfg.ProbeInterval)
	switch {
	case n.cfg.Variant.ScaleAll:
		return n.probes.current.start + n.probes.health.scale(interval)
	case n.cfg.Variant.WholeTicks:
		ticks := max(1, (n.now-n.probes.current.start+interval-1)/interval)
		return n.probes.current.start + ticks*interval
	}
	return n.probes.current.start + interval
}
