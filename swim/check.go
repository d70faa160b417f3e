package swim

import (
	"math"
	"net/netip"
	"slices"
)

// check asks whether a member is alive. It is the only way in which a node does so: probes,
// suspicions, reported departures and claims differ in when they ask and what they conclude.
//
// A check pings the member by name. If the ack is late, it repeats the ping, asks helpers to ping
// the member, and pings it over a stream. An ack over any of these paths counts.
type check struct {
	sequence   uint32
	member     uint32 // noMember if the table does not have it at this address
	info       *Info
	start, end int64
	late       bool     // helpers were asked
	helpers    []helper // at most selectMax
	stream     Exchange // 0: none was opened

	acked     bool       // by a packet of the member or of a helper
	direct    bool       // by a packet of the member
	streamed  bool       // over a stream
	refusedAt int64      // when the host of the member refused the stream; 0: it did not
	otherAddr netip.Addr // an ack came from this address, which is not known to be the member's
}

// noMember is a member index that is never in use.
const noMember = math.MaxUint32

// helper is a member that was asked to ping the target of a check.
type helper struct {
	addr     netip.AddrPort
	member   uint32
	wantNack bool
	nacked   bool
}

func (c *check) answered() bool { return c.acked || c.streamed }

// isHelper reports whether a member that was asked to ping the target has this address.
func (c *check) isHelper(from netip.AddrPort) bool {
	return slices.ContainsFunc(c.helpers, func(h helper) bool { return sameHost(h.addr.Addr(), from) })
}

// askHelpers asks random members to ping the target of c. Unless report is nil, they receive this
// message first.
func (n *Node) askHelpers(c *check, wantNacks bool, report []byte) {
	c.late = true
	canHelp := func(member uint32, r record) bool {
		return r.status() == Alive && member != n.self && member != c.member
	}
	n.scratch.members = n.chooseAcked(n.scratch.members[:0], n.cfg.IndirectChecks, canHelp)
	for _, member := range n.scratch.members {
		info := n.infoOf(member)
		wantNack := wantNacks && info.Versions.ProtocolMax() >= nackProtocol
		c.helpers = append(c.helpers, helper{addr: info.Addr, member: member, wantNack: wantNack})
		e := n.packetTo(info)
		e.Batch.Body = AppendIndirectPing(e.Batch.Body, &IndirectPing{
			Sequence: c.sequence, Target: c.info.Addr, Node: []byte(c.info.Name), WantNack: wantNack,
			Source: n.local.addr, SourceNode: n.local.name,
		})
		endMessage(&e.Batch)
		n.addMessage(e, report)
		n.addBroadcasts(e)
	}
}

// pingOverStream also pings the target of c over a stream: a network that drops packets may still
// carry streams. It returns false if it has done so before, such pings are disabled, or too many
// streams are open.
func (n *Node) pingOverStream(c *check, digest []byte) bool {
	if c.stream != 0 || n.cfg.DisableStreamPings || c.info.Versions.ProtocolMax() < streamPingProtocol ||
		n.cfg.StreamPingDisabled != nil && n.cfg.StreamPingDisabled(c.info.Name) {
		return false
	}
	x, ok := n.open(exchange{kind: exchangePing, sequence: c.sequence, to: c.info.Addr})
	if !ok {
		return false
	}
	c.stream = x
	e := n.dial(x, c.info.Addr)
	e.Deadline = n.timeAt(c.end)
	e.Body = n.encodePing(e.Body, c.sequence, c.info.Name, digest)
	return true
}

// acceptAck stores an ack if it comes from the target of c or a helper. Another sender that knows
// the sequence number may be the target with a second address.
func (n *Node) acceptAck(c *check, from netip.AddrPort) bool {
	direct := n.isSentBy(c.member, c.info, from)
	if !direct && !c.isHelper(from) {
		n.stats.AckSource++
		c.otherAddr = from.Addr().Unmap().WithZone("")
		return false
	}
	c.acked, c.direct = true, c.direct || direct
	return true
}

// closeCheck cancels the stream of c, and stores what c has shown about the paths to the member.
func (n *Node) closeCheck(c *check) {
	if c.stream != 0 {
		if _, open := n.exchanges.open[c.stream]; open {
			delete(n.exchanges.open, c.stream)
			n.out.add(EffectClose).Exchange = c.stream
		}
		if n.isAt(c.member, c.info) {
			n.streams.note(c)
		}
	}
	if c.answered() && c.otherAddr.IsValid() {
		n.noteAlias(c.member, c.info, c.otherAddr)
	}
}

// streamPinged handles the result of a ping over a stream. A probe continues until the end of its
// window, because an ack by packet would show that the network works normally.
func (n *Node) streamPinged(sequence uint32, ack *Ack, err error) {
	c, q := &n.probes.current.check, n.pings.checks[sequence]
	switch {
	case q != nil:
		c = &q.check
	case !n.probes.current.open || c.sequence != sequence:
		return
	case err != nil:
		n.stats.ProbeStreamErrors++
	default:
		n.reportDigest(c, ack.Digest)
	}
	c.streamed = err == nil
	if isRefused(err) {
		c.refusedAt = n.now
	}
	if q != nil {
		n.advanceCheck(q)
	}
}

// purpose is the reason for a check other than a probe. Its methods do not send pings themselves.
type purpose interface {
	// appendReport appends a message about the member that it can refute, or nothing.
	appendReport(n *Node, dst []byte) []byte
	// deadline returns when c ends, given its results so far. This is c.end at the latest.
	deadline(n *Node, c *check) int64
	// conclude is called once, after c has ended. It may start another check.
	conclude(n *Node, c *check)
}

// openCheck is a check other than the probe. Helpers are asked after half of its time.
type openCheck struct {
	check
	purpose purpose
	timer   timerHandle
}

// hasRoomForPing reports whether another ping or check may be started.
func (n *Node) hasRoomForPing() bool { return len(n.pings.own)+len(n.pings.checks) < pingsMax }

// startCheck starts a check that lasts for the given time at most. With stream, the member is
// pinged over a stream immediately, to see whether its host refuses connections.
func (n *Node) startCheck(member uint32, info *Info, p purpose, lasts int64, stream bool) *openCheck {
	q := n.addCheck(member, info, p, lasts)
	n.timers.move(q.timer, n.now+lasts/2)
	q.late = false
	n.pingWithReport(q)
	if stream {
		n.pingOverStream(&q.check, nil)
	}
	return q
}

// addCheck adds a check that sends nothing, and only delays the next call of p.conclude.
func (n *Node) addCheck(member uint32, info *Info, p purpose, lasts int64) *openCheck {
	c := check{sequence: n.newSequence(), member: member, info: info, start: n.now, end: n.now + lasts, late: true}
	q := &openCheck{check: c, purpose: p, timer: n.timers.start(TimerPing, c.sequence, c.end)}
	put(&n.pings.checks, c.sequence, q)
	return q
}

// pingWithReport sends the report before the ping, so that the ack can contain the refutation.
func (n *Node) pingWithReport(q *openCheck) {
	e := n.packetTo(q.info)
	if e.Batch.Body = q.purpose.appendReport(n, e.Batch.Body); len(e.Batch.Body) > 0 {
		endMessage(&e.Batch)
	}
	e.Batch.Body = n.encodePing(e.Batch.Body, q.sequence, q.info.Name, nil)
	endMessage(&e.Batch)
}

func (n *Node) onCheckAck(q *openCheck, from netip.AddrPort) {
	if n.acceptAck(&q.check, from) {
		n.advanceCheck(q)
	}
}

// advanceCheck ends q earlier if its results allow that.
func (n *Node) advanceCheck(q *openCheck) {
	switch q.end = q.purpose.deadline(n, &q.check); {
	case q.end <= n.now:
		n.timers.stop(q.timer)
		n.endCheck(q)
	case q.end < n.timers.keyed[q.timer].at:
		n.timers.move(q.timer, q.end)
	}
}

// fireCheck tries the other paths to a member that has not answered, or ends the check. Helpers
// receive only suspect messages: HashiCorp Serf would apply a dead message.
func (n *Node) fireCheck(q *openCheck) {
	if n.now >= q.end {
		n.endCheck(q)
		return
	}
	q.timer = n.timers.start(TimerPing, q.sequence, q.end)
	if q.late || q.answered() {
		return
	}
	report := q.purpose.appendReport(n, n.scratch.message[:0])
	if n.scratch.message = report; len(report) == 0 || MessageType(report[0]) != TypeSuspect {
		report = nil
	}
	n.askHelpers(&q.check, false, report)
	n.pingWithReport(q)
	if !n.hasManySuspects() || report == nil { // after a partition, hundreds of streams would hang
		n.pingOverStream(&q.check, nil)
	}
}

func (n *Node) endCheck(q *openCheck) {
	delete(n.pings.checks, q.sequence)
	n.closeCheck(&q.check)
	q.purpose.conclude(n, &q.check)
}
