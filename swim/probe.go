package swim

import (
	"net/netip"
	"time"

	"serf/swim/internal/gossip"
	"serf/swim/internal/judge"
	"serf/swim/internal/peers"
	"serf/swim/internal/ping"
)

// prober is the role that probes all members in random order, one at a time, and reports those that
// do not answer to the judge.
type prober struct {
	*shared
	send  *gossip.Sender
	pings *ping.Pinger
	judge *judge.Judge

	started bool // the timer was armed since there are other members
	current probe
	order   peers.Permutation
}

// probe is the periodic check that is in progress. It tries the other paths after the probe
// timeout. The result is decided at the end of the probe window, which lasts ProbeInterval ×
// (health score + 1). The next probe starts only then, so a node in bad health probes less often.
type probe struct {
	open        bool
	unsent      bool   // the driver could not send the direct ping
	incarnation uint32 // of the target at the start
	ping.Check
}

// armProbe arms the timer of the next probe if there are other members and no probe is open. The
// first probe starts at a random time within the first interval, each later one an interval after
// the last.
func (pr *prober) armProbe() {
	if pr.env.Timers.Armed(TimerProbe) || pr.current.open || pr.cfg.ProbeInterval == 0 {
		return
	}
	if pr.table.Others() == 0 {
		pr.started = false
		return
	}
	at := pr.nextProbeAt()
	if !pr.started {
		at = pr.env.Now() + pr.env.Rand().Int64N(int64(pr.cfg.ProbeInterval))
		pr.peers.Absence.ExpectTraffic(pr.env.Now())
	}
	pr.started = true
	pr.env.Timers.Arm(TimerProbe, max(at, pr.env.Now()))
}

// fireProbe starts the next probe.
func (pr *prober) fireProbe() {
	member, ok := pr.nextTarget()
	if !ok {
		return
	}
	member = pr.peers.Contacts.ChooseProbe(member, pr.env.Now(), pr.judge.SuspectedAt)
	pr.peers.Selector.NoteProbe(member)
	r := pr.table.Get(member)
	p := &pr.current
	p.open, p.unsent, p.incarnation = true, false, r.Incarnation()
	pr.pings.BeginProbe(&p.Check, member, pr.table.Info(r), pr.env.Now()+pr.health.Scale(int64(pr.cfg.ProbeInterval)))
	pr.env.Stats.Probes++
	if pr.health.Score() > 0 {
		pr.env.Stats.ProbesDegraded++
	}
	pr.env.Timers.Arm(TimerProbeLate, p.Start()+pr.probeTimeout())
	pr.env.Timers.Arm(TimerProbeEnd, p.End())
	defer pr.testStream()
	defer pr.watchSuccessor()
	e := pr.pings.SendPing(p.Info(), p.Sequence(), pr.pings.DigestRequest())
	e.Probe = p.Sequence()
	if r.Status() == Suspect && !pr.cfg.Variant.NoBuddy { // it can refute immediately
		e.Batch.Body = AppendSuspect(e.Batch.Body,
			&SuspectMessage{Incarnation: r.Incarnation(), Node: []byte(p.Info().Name), From: pr.env.NameBytes()})
		e.EndMessage()
		return
	}
	pr.send.AddBroadcasts(e)
}

// nextTarget returns the next member to probe. Each round contains every member once, in random
// order. Departed members are reaped between rounds, so that a large cluster remembers them longer
// than messages about them circulate.
func (pr *prober) nextTarget() (uint32, bool) {
	for passes := 0; passes < 2; {
		member, ok := pr.order.Next()
		if !ok {
			passes++
			if pr.mayReap() {
				pr.judge.Reap()
			}
			pr.order.Begin(pr.table.Cap(), pr.env.Rand())
			continue
		}
		r := pr.table.Get(member)
		switch {
		case !r.Known() || r.Status() > Suspect || member == pr.table.Self():
		case pr.peers.Selector.SkipsProbe(member):
			pr.env.Stats.ProbesPassedOver++
		default:
			return member, true
		}
	}
	return 0, false
}

// mayReap reports whether departed members may be reaped at the end of a probe round. While unacked
// members are skipped, rounds are short, but messages about departed members circulate as long as
// in a cluster of that size.
func (pr *prober) mayReap() bool {
	round := int64(pr.table.Len()) * int64(pr.cfg.ProbeInterval)
	return !pr.peers.Selector.MostlyUnacked() || pr.env.Now()-pr.judge.ReapedAt() >= round
}

// HandleUnsent reports that the driver could not send the packet with this Effect.Probe number. The
// probe continues immediately as if its timeout had passed. A path test ends.
func (n *Node) HandleUnsent(now time.Time, sequence uint32) {
	n.beginInput(now)
	if n.probes.isOpen(sequence) {
		n.probes.onProbeUnsent()
	} else {
		n.pings.OnUnsent(sequence)
	}
	n.endInput()
}

func (pr *prober) onProbeUnsent() {
	if p := &pr.current; !p.Late() {
		p.unsent = true
		pr.env.Stats.ProbesUnsent++
		pr.env.Timers.Disarm(TimerProbeLate)
		pr.fireProbeLate()
	}
}

// fireProbeLate tries the other paths, because the direct ping was not acked in time. It also
// repeats that ping, now and later in the window. Otherwise, a few lost packets would make a
// healthy member suspect, and a node would notice late that its network works again.
func (pr *prober) fireProbeLate() {
	p := &pr.current
	next := pr.env.Now() + int64(pr.cfg.ProbeInterval)
	if !p.Late() {
		next = min(next, pr.env.Now()+(p.End()-pr.env.Now())/2)
		pr.env.Out.Event(Event{Kind: EventProbeLate, Info: p.Info()})
		// Nacks only affect the health score, which is constant if its maximum is 0.
		pr.pings.AskHelpers(&p.Check, pr.cfg.AwarenessMaxMultiplier > 1, nil)
		if pr.pings.PingOverStream(&p.Check, pr.pings.DigestRequest()) {
			pr.env.Stats.ProbeStreams++
		}
	}
	if pr.cfg.Variant.PingsNotRepeated {
		return
	}
	pr.send.AddBroadcasts(pr.pings.SendPing(p.Info(), p.Sequence(), pr.pings.DigestRequest()))
	if pr.env.Now() < next && next < p.End() {
		pr.env.Timers.Arm(TimerProbeLate, next)
	}
}

// onProbeAck ends the probe successfully if the ack comes from the target or a helper.
func (pr *prober) onProbeAck(from netip.AddrPort, m *Ack) {
	p := &pr.current
	if !pr.pings.AcceptAck(&p.Check, from) {
		return
	}
	if p.Late() {
		pr.env.Stats.ProbeLateAcks++
	} else {
		pr.env.Stats.ProbeAcks++
		pr.pings.ReportAcked(p.Member(), p.Info(), p.Start(), m.Payload)
	}
	if p.Direct() {
		pr.peers.NoteContact(p.Member(), pr.env.Now())
	}
	if p.Direct() && (!p.IsHelper(from) || len(m.Digest) > 0) { // members may share an IP address
		pr.reportDigest(&p.Check, m.Digest)
	}
	pr.probeSucceeded()
}

// reportDigest handles an ack that the target of the probe c has sent itself.
func (pr *prober) reportDigest(c *ping.Check, digest []byte) {
	pr.schedule.NoteAck(pr.env.Now(), c.Member(), c.Info(), len(digest) > 0)
	if pr.pings.HasDigester() {
		pr.env.Out.Payload(EventDigest, digest).Info = c.Info()
	}
}

// onProbeStream handles the result of a ping over a stream. The probe continues until the end of
// its window, because an ack by packet would show that the network works normally.
func (pr *prober) onProbeStream(sequence uint32, ack *Ack, err error) {
	if !pr.isOpen(sequence) {
		return
	}
	if err != nil {
		pr.env.Stats.ProbeStreamErrors++
	} else {
		pr.reportDigest(&pr.current.Check, ack.Digest)
	}
	pr.current.NoteStream(pr.env.Now(), err)
}

// isOpen reports whether the open probe has this sequence number.
func (pr *prober) isOpen(sequence uint32) bool {
	return pr.current.open && pr.current.Sequence() == sequence
}

// probeSucceeded ends the probe of a live member.
func (pr *prober) probeSucceeded() {
	pr.peers.Selector.NoteAck(pr.current.Member(), pr.current.Info())
	pr.send.NoteAck(pr.current.Late())
	if !pr.current.unsent {
		pr.health.Adjust(-1)
	}
	pr.closeProbe()
}

// closeProbe ends the probe without a result.
func (pr *prober) closeProbe() {
	pr.current.open = false
	pr.env.Timers.Disarm(TimerProbeLate)
	pr.env.Timers.Disarm(TimerProbeEnd)
	pr.pings.Close(&pr.current.Check)
}

func (pr *prober) onNack(from netip.AddrPort, b []byte) error {
	m, err := DecodeNack(b)
	if err != nil {
		return pr.env.Malformed(err)
	}
	switch {
	case !pr.isOpen(m.Sequence):
		pr.env.Stats.StaleNack++
	case pr.current.NoteNack(from):
		pr.env.Stats.ProbeNacks++
	default:
		pr.env.Stats.NackSource++
	}
	return nil
}

// fireProbeEnd ends the probe window: no ack has arrived by packet. If the process was stalled
// meanwhile, acks may have been lost, so the target is not suspected.
func (pr *prober) fireProbeEnd() {
	p := &pr.current
	if pr.peers.Absence.StalledUntil() > p.Start() {
		pr.env.Stats.ProbesVoid++
		pr.health.Adjust(1)
		pr.closeProbe()
		return
	}
	if p.Streamed() {
		pr.env.Stats.ProbeStreamAcks++
		pr.env.Out.Event(Event{Kind: EventUDPFailed, Info: p.Info()})
		pr.probeSucceeded()
		return
	}
	if !pr.table.IsAt(p.Member(), p.Info()) {
		pr.env.Stats.ProbesMoved++
		pr.closeProbe()
		return
	}
	pr.env.Stats.ProbeFailures++
	pr.peers.Selector.NoteFailure(p.Member())
	pr.env.Out.Event(Event{Kind: EventProbeFailed, Info: p.Info()})
	pr.health.Adjust(pr.healthPenalty())
	pr.closeProbe()
	if pr.cfg.Variant.NoSuspicion {
		pr.judge.Depart(p.Member(), p.incarnation)
		return
	}
	pr.judge.Suspect(p.Member(), p.incarnation)
}

// healthPenalty returns how much a failed probe raises the local health score: by one for each
// missing nack, since these helpers could not be reached either. If other helpers sent nacks, a
// helper that was overdue before may have failed itself and does not count. A refused
// connection shows that the network of this node works.
func (pr *prober) healthPenalty() int {
	if pr.current.RefusedAt() != 0 && pr.cfg.RestartGrace > 0 {
		return 0
	}
	nacks, missed, down := pr.pings.CountNacks(&pr.current.Check)
	if nacks == 0 {
		missed += down
	}
	if nacks+missed+down == 0 || pr.cfg.Variant.BlameBoth {
		missed++
	}
	return missed
}

// probeTimeout returns how long the direct ping of a new probe may take.
func (pr *prober) probeTimeout() int64 {
	if pr.cfg.Variant.ScaleAll {
		return pr.health.Scale(int64(pr.cfg.ProbeTimeout))
	}
	return int64(pr.cfg.ProbeTimeout)
}

// nextProbeAt returns the start of the next probe.
func (pr *prober) nextProbeAt() int64 {
	interval := int64(pr.cfg.ProbeInterval)
	switch {
	case pr.cfg.Variant.ScaleAll:
		return pr.current.Start() + pr.health.Scale(interval)
	case pr.cfg.Variant.WholeTicks:
		ticks := max(1, (pr.env.Now()-pr.current.Start()+interval-1)/interval)
		return pr.current.Start() + ticks*interval
	}
	return pr.current.Start() + interval
}

// testStream tests the port of one witnessed member that is untested.
func (pr *prober) testStream() {
	if !pr.peers.Ports.MayHaveTest() || pr.cfg.RestartGrace == 0 || pr.cfg.DisableStreamPings || !pr.pings.HasRoom() {
		return
	}
	member, ok := pr.peers.Ports.NextTest(pr.judge.Witnessed())
	if !ok {
		return
	}
	pr.env.Stats.StreamTests++
	pr.pings.TestPort(member, pr.table.InfoOf(member), streamTest{pr}, int64(pr.cfg.ProbeInterval))
}

// streamTest is a check that only updates what is known about the port.
type streamTest struct{ prober *prober }

func (streamTest) AppendReport(dst []byte) []byte { return dst }

func (q streamTest) Deadline(c *ping.Check) int64 {
	if c.Streamed() || c.Acked() && c.RefusedAt() != 0 {
		return q.prober.env.Now()
	}
	return c.End()
}

// Conclude repeats a test without a clear result.
func (q streamTest) Conclude(c *ping.Check) {
	pr := q.prober
	switch {
	case c.Streamed() || !pr.table.IsAt(c.Member(), c.Info()):
	case c.RefusedAt() == 0:
		pr.peers.Ports.NoteUnanswered(c.Member())
	case !c.Acked():
		pr.peers.Ports.Retest(c.Member())
	}
}

// watchSuccessor checks the next member in the ring, in addition to the current probe. If that is
// suspect, the one after it is not watched, so all witnessed members are checked.
func (pr *prober) watchSuccessor() {
	if pr.cfg.ToleratedPause == 0 || !pr.pings.HasRoom() {
		return
	}
	watched := pr.judge.Witnessed()
	if len(watched) > 0 && pr.table.Get(watched[0]).Status() == Alive {
		watched = watched[:1]
	}
	for _, member := range watched {
		if r := pr.table.Get(member); r.Status() == Alive && member != pr.current.Member() && pr.pings.HasRoom() {
			pr.pings.Start(member, pr.table.InfoOf(member), successorCheck{pr, r.Incarnation()}, int64(pr.cfg.ProbeInterval), false)
		}
	}
}

// successorCheck suspects a member that does not answer, like a probe.
type successorCheck struct {
	prober      *prober
	incarnation uint32
}

func (successorCheck) AppendReport(dst []byte) []byte { return dst }

func (q successorCheck) Deadline(c *ping.Check) int64 {
	if c.Answered() {
		return q.prober.env.Now()
	}
	return c.End()
}

func (q successorCheck) Conclude(c *ping.Check) {
	pr := q.prober
	if pr.pings.ShowsSilence(c, pr.health.Score()) && pr.table.IsAt(c.Member(), c.Info()) {
		pr.judge.Suspect(c.Member(), q.incarnation)
	}
}
