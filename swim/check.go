package swim

import (
	"math"
	"net/netip"
	"slices"

	"serf/swim/internal/env"
	"serf/swim/internal/peers"
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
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
	helpers    []helper // at most table.ChooseMax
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
	return slices.ContainsFunc(c.helpers, func(h helper) bool { return peers.SameHost(h.addr.Addr(), from) })
}

// askHelpers asks random members to ping the target of c. Unless report is nil, they receive this
// message first.
func (pg *pinger) askHelpers(c *check, wantNacks bool, report []byte) {
	c.late = true
	canHelp := func(member uint32, r table.Record) bool {
		return r.Status() == Alive && member != pg.table.Self() && member != c.member
	}
	pg.scratch.members = pg.peers.Selector.Choose(pg.scratch.members[:0], pg.cfg.IndirectChecks, canHelp)
	for _, member := range pg.scratch.members {
		info := pg.table.InfoOf(member)
		wantNack := wantNacks && info.Versions.ProtocolMax() >= wire.NackProtocol
		c.helpers = append(c.helpers, helper{addr: info.Addr, member: member, wantNack: wantNack})
		e := pg.env.Out.PacketTo(info)
		e.Batch.Body = AppendIndirectPing(e.Batch.Body, &IndirectPing{
			Sequence: c.sequence, Target: c.info.Addr, Node: []byte(c.info.Name), WantNack: wantNack,
			Source: pg.env.Addr(), SourceNode: pg.env.NameBytes(),
		})
		e.EndMessage()
		pg.send.AddMessage(e, report)
		pg.send.AddBroadcasts(e)
	}
}

// pingOverStream also pings the target of c over a stream: a network that drops packets may still
// carry streams. It returns false if it has done so before, such pings are disabled, or too many
// streams are open.
func (pg *pinger) pingOverStream(c *check, digest []byte) bool {
	if c.stream != 0 || pg.cfg.DisableStreamPings || c.info.Versions.ProtocolMax() < wire.StreamPingProtocol ||
		pg.cfg.StreamPingDisabled != nil && pg.cfg.StreamPingDisabled(c.info.Name) {
		return false
	}
	x, ok := pg.streams.Add(stream.Request{Kind: stream.Ping, Sequence: c.sequence, To: c.info.Addr})
	if !ok {
		return false
	}
	c.stream = x
	e := pg.streams.Dial(x, c.info.Addr)
	e.Deadline = pg.env.Time(c.end)
	e.Body = pg.encodePing(e.Body, c.sequence, c.info.Name, digest)
	return true
}

// acceptAck stores an ack if it comes from the target of c or a helper. Another sender that knows
// the sequence number may be the target with a second address.
func (pg *pinger) acceptAck(c *check, from netip.AddrPort) bool {
	direct := pg.peers.Contacts.IsSentBy(c.member, c.info, from)
	if !direct && !c.isHelper(from) {
		pg.env.Stats.AckSource++
		c.otherAddr = from.Addr().Unmap().WithZone("")
		return false
	}
	c.acked, c.direct = true, c.direct || direct
	return true
}

// closeCheck cancels the stream of c, and stores what c has shown about the paths to the member.
func (pg *pinger) closeCheck(c *check) {
	if c.sequence == pg.reserved {
		pg.reserved = 0
	}
	if c.stream != 0 {
		pg.streams.Cancel(c.stream)
		switch {
		case !pg.table.IsAt(c.member, c.info):
		case c.streamed:
			pg.peers.Ports.NoteAccepted(c.member)
		case c.refusedAt != 0 && c.acked:
			pg.peers.Ports.NoteRefusing(c.member)
		}
	}
	if c.answered() && c.otherAddr.IsValid() {
		pg.peers.Contacts.NoteAlias(c.member, c.info, c.otherAddr)
	}
}

// streamPinged handles the result of a ping over a stream, and reports whether a check has sent it.
func (pg *pinger) streamPinged(sequence uint32, err error) bool {
	q := pg.checks[sequence]
	if q != nil {
		q.noteStream(pg.env.Now(), err)
		pg.advanceCheck(q)
	}
	return q != nil
}

// noteStream stores the result of the ping over a stream.
func (c *check) noteStream(now int64, err error) {
	if c.streamed = err == nil; stream.IsRefused(err) {
		c.refusedAt = now
	}
}

// purpose is the reason for a check other than a probe. It belongs to the role that started it.
type purpose interface {
	// appendReport appends a message about the member that it can refute, or nothing.
	appendReport(dst []byte) []byte
	// deadline returns when c ends, given its results so far. This is c.end at the latest.
	deadline(c *check) int64
	// conclude is called once, after c has ended. It may start another check.
	conclude(c *check)
}

// openCheck is a check other than the probe. Helpers are asked after half of its time.
type openCheck struct {
	check
	purpose purpose
	timer   timer.Handle
}

// hasRoomForPing reports whether another ping or check may be started.
func (pg *pinger) hasRoomForPing() bool { return len(pg.own)+len(pg.checks) < pingsMax }

// startCheck starts a check that lasts for the given time at most. With stream, the member is
// pinged over a stream immediately, to see whether its host refuses connections.
func (pg *pinger) startCheck(member uint32, info *Info, p purpose, lasts int64, stream bool) *openCheck {
	q := pg.addCheck(member, info, p, lasts)
	pg.env.Timers.Move(q.timer, pg.env.Now()+lasts/2)
	q.late = false
	pg.pingWithReport(q)
	if stream {
		pg.pingOverStream(&q.check, nil)
	}
	return q
}

// addCheck adds a check that sends nothing, and only delays the next call of p.conclude.
func (pg *pinger) addCheck(member uint32, info *Info, p purpose, lasts int64) *openCheck {
	c := check{sequence: pg.newSequence(), member: member, info: info, start: pg.env.Now(), end: pg.env.Now() + lasts, late: true}
	q := &openCheck{check: c, purpose: p, timer: pg.env.Timers.Start(TimerPing, c.sequence, c.end)}
	env.Put(&pg.checks, c.sequence, q)
	return q
}

// pingWithReport sends the report before the ping, so that the ack can contain the refutation.
func (pg *pinger) pingWithReport(q *openCheck) {
	e := pg.env.Out.PacketTo(q.info)
	if e.Batch.Body = q.purpose.appendReport(e.Batch.Body); len(e.Batch.Body) > 0 {
		e.EndMessage()
	}
	e.Batch.Body = pg.encodePing(e.Batch.Body, q.sequence, q.info.Name, nil)
	e.EndMessage()
}

func (pg *pinger) onCheckAck(q *openCheck, from netip.AddrPort) {
	if pg.acceptAck(&q.check, from) {
		pg.advanceCheck(q)
	}
}

// advanceCheck ends q earlier if its results allow that.
func (pg *pinger) advanceCheck(q *openCheck) {
	switch q.end = q.purpose.deadline(&q.check); {
	case q.end <= pg.env.Now():
		pg.env.Timers.Stop(q.timer)
		pg.endCheck(q)
	case q.end < pg.env.Timers.Deadline(q.timer):
		pg.env.Timers.Move(q.timer, q.end)
	}
}

// fireCheck tries the other paths to a member that has not answered, or ends the check. Helpers
// receive only suspect messages: HashiCorp Serf would apply a dead message.
func (pg *pinger) fireCheck(q *openCheck) {
	if pg.env.Now() >= q.end {
		pg.endCheck(q)
		return
	}
	q.timer = pg.env.Timers.Start(TimerPing, q.sequence, q.end)
	if q.late || q.answered() {
		return
	}
	report := q.purpose.appendReport(pg.scratch.message[:0])
	if pg.scratch.message = report; len(report) == 0 || MessageType(report[0]) != TypeSuspect {
		report = nil
	}
	pg.askHelpers(&q.check, false, report)
	pg.pingWithReport(q)
	if !pg.hasManySuspects() || report == nil { // after a partition, hundreds of streams would hang
		pg.pingOverStream(&q.check, nil)
	}
}

func (pg *pinger) endCheck(q *openCheck) {
	delete(pg.checks, q.sequence)
	pg.closeCheck(&q.check)
	q.purpose.conclude(&q.check)
}

// showsSilence reports whether a check was unanswered although this node is healthy.
func (pg *pinger) showsSilence(c *check) bool {
	return !c.answered() && pg.health.Score() == 0 && pg.peers.Absence.StalledUntil() <= c.start
}

// hasManySuspects reports whether more than a tenth of the other members are suspect, and more than
// one. A firewall may then separate parts of the cluster.
func (pg *pinger) hasManySuspects() bool {
	return pg.table.Count(Suspect) > max(1, pg.table.Others()/10)
}
