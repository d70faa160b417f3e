package swim

import (
	"bytes"
	"fmt"
	"net/netip"
	"time"
)

// pings are the open pings besides the probe, by sequence number.
type pings struct {
	own     map[uint32]*ownPing
	checks  map[uint32]*openCheck
	proxied map[uint32]*proxiedPing
}

// ownPing is an open ping of the Ping command, or of a PathTest.
type ownPing struct {
	info     *Info
	start    int64
	timer    timerHandle
	pathTest Exchange // 0 for the Ping command
}

// proxiedPing is a ping that this node runs for another member.
type proxiedPing struct {
	requester netip.AddrPort
	original  uint32 // sequence number of the requester
	member    uint32 // the target
	info      *Info
	wantNack  bool // a nack was requested and not sent yet
	end       int64
	timer     timerHandle
}

// pingsMax limits the open pings and checks besides the probe.
const pingsMax = 1024

func (n *Node) onAck(from netip.AddrPort, b []byte) error {
	m, err := DecodeAck(b)
	if err != nil {
		return n.malformed(err)
	}
	switch {
	case n.probes.current.open && n.probes.current.sequence == m.Sequence:
		n.onProbeAck(from, &m)
	case n.pings.checks[m.Sequence] != nil:
		n.onCheckAck(n.pings.checks[m.Sequence], from)
	case n.pings.proxied[m.Sequence] != nil:
		n.onProxiedAck(from, m.Sequence)
	case n.pings.own[m.Sequence] != nil:
		n.onPingAck(from, m.Sequence, m.Payload)
	default:
		n.stats.StaleAck++
	}
	return nil
}

// onPing acks a ping, unless it names another member.
func (n *Node) onPing(from netip.AddrPort, b []byte) error {
	m, err := DecodePing(b)
	if err != nil {
		return n.malformed(err)
	}
	if len(m.Node) > 0 && !bytes.Equal(m.Node, n.local.name) {
		n.stats.PingsOtherNode++
		return fmt.Errorf("swim: %w (%q)", ErrWrongNode, m.Node)
	}
	n.stats.PingsAnswered++
	to, checksum := n.replyAddr(from, m.Source, m.SourceNode)
	n.addBroadcasts(n.sendAck(to, checksum, &Ack{
		Sequence: m.Sequence, Payload: n.local.ackPayload, Digest: n.digestFor(m.Digest),
	}))
	if n.table.Len() == 1 && len(m.Node) > 0 && len(m.SourceNode) > 0 {
		n.rejoinProber(to, string(m.SourceNode))
	}
	return nil
}

// replyAddr returns the address for an ack or nack. It is the source address in the message if that
// is the sender's host or the address of the named member. Otherwise it is the address of the
// packet, so that forged pings cannot direct traffic to a third host.
//
// It also reports whether the member supports checksums, and notes contact, second addresses and
// unknown senders.
func (n *Node) replyAddr(from, source netip.AddrPort, node []byte) (to netip.AddrPort, checksum bool) {
	member, r := n.lookup(node)
	if len(node) > 0 && (!r.known() || r.status() == Dead) {
		n.noteUnknownSender()
	}
	isMember := false
	if r.known() {
		info := n.names.info(r.info())
		checksum = wantsChecksum(info)
		isMember = SameAddr(info.Addr, source)
		if isMember {
			n.noteContact(member)
		}
		if isMember && !n.isSentBy(member, info, from) {
			n.noteAlias(member, info, from.Addr().Unmap().WithZone(""))
		}
	}
	switch {
	case !source.Addr().IsValid() || source.Port() == 0:
		return from, checksum
	case isMember || sameHost(source.Addr(), from):
		return source, checksum
	}
	n.stats.RepliesReturned++
	return from, checksum
}

// onIndirectPing pings a member on behalf of another one. The target must be in the table.
func (n *Node) onIndirectPing(from netip.AddrPort, b []byte) error {
	m, err := DecodeIndirectPing(b)
	if err != nil {
		return n.malformed(err)
	}
	requester, _ := n.replyAddr(from, m.Source, m.SourceNode)
	m.Target = n.receivedPort(m.Target)
	member, r := n.lookup(m.Node)
	switch {
	case !r.known() || !SameAddr(n.names.info(r.info()).Addr, m.Target) || member == n.self:
		n.stats.ServedRefused++
	case len(n.pings.proxied) >= n.cfg.ServedMax:
		n.stats.ServedFull++
	default:
		n.proxyPing(member, n.names.info(r.info()), requester, &m)
		return nil
	}
	if m.WantNack {
		n.sendNack(requester, m.Sequence)
	}
	return nil
}

func (n *Node) proxyPing(member uint32, info *Info, requester netip.AddrPort, m *IndirectPing) {
	sequence := n.newSequence()
	end := n.now + int64(n.cfg.ProbeTimeout)
	first := end
	if m.WantNack {
		if first = n.now + n.nackDelay(); n.cfg.Variant.LateNacks {
			first = end
		}
	}
	put(&n.pings.proxied, sequence, &proxiedPing{
		requester: requester, original: m.Sequence, member: member, info: info, wantNack: m.WantNack,
		end: end, timer: n.timers.start(TimerProxied, sequence, first),
	})
	n.stats.Served++
	n.addBroadcasts(n.sendPing(info, sequence, nil))
}

// nackDelay returns how long the node waits for an ack before it sends a nack. The nack must arrive
// within the probe window of the requester, of which one probe timeout has already passed.
// Lifeguard (§IV-A) uses 80 % of the timeout. Later acks are still forwarded until the probe
// timeout.
func (n *Node) nackDelay() int64 {
	wait := int64(n.cfg.ProbeTimeout)
	if rest := int64(n.cfg.ProbeInterval) - wait; rest > 0 {
		wait = min(wait, rest)
	}
	return wait * 4 / 5
}

// onProxiedAck forwards the ack of a target to the requester. The alive message of the target
// follows, because the requester cannot get a refutation from the target itself.
func (n *Node) onProxiedAck(from netip.AddrPort, sequence uint32) {
	s := n.pings.proxied[sequence]
	if !n.isSentBy(s.member, s.info, from) {
		n.stats.AckSource++
		return
	}
	n.timers.stop(s.timer)
	delete(n.pings.proxied, sequence)
	n.stats.ServedAcks++
	e := n.sendAck(s.requester, false, &Ack{Sequence: s.original})
	if r := n.table.Get(s.member); n.isAt(s.member, s.info) && r.status() == Alive && r.incarnation() > 1 && n.checksSuspects() {
		n.addMessage(e, n.encodeAlive(n.infoOf(s.member), r.incarnation()))
	}
	n.addBroadcasts(e)
}

// fireProxied sends a nack to the requester, or ends the proxied ping.
func (n *Node) fireProxied(sequence uint32) {
	s := n.pings.proxied[sequence]
	if !s.wantNack {
		delete(n.pings.proxied, sequence)
		return
	}
	s.wantNack = false
	s.timer = n.timers.start(TimerProxied, sequence, s.end)
	n.stats.ServedNacks++
	n.sendNack(s.requester, s.original)
}

// Ping sends one ping to the named member at the given address. EventPingAcked follows if an ack
// arrives within the probe timeout; otherwise no event does. The result changes neither the
// member's status nor the local health. Ping fails with ErrBusy if too many pings are open.
func (n *Node) Ping(now time.Time, name string, to netip.AddrPort) error {
	if !n.hasRoomForPing() {
		n.stats.PingsRefused++
		return fmt.Errorf("swim: ping: %w (%d)", ErrBusy, pingsMax)
	}
	n.beginInput(now)
	info := &Info{Name: name, Addr: n.withPort(to)}
	if known, ok := n.Lookup(name); ok && SameAddr(known.Info.Addr, info.Addr) {
		info = known.Info
	}
	n.sendPing(info, n.startPing(info, 0, int64(n.cfg.ProbeTimeout)), nil)
	n.endInput()
	return nil
}

// startPing registers a ping that ends with an ack or after the timeout.
func (n *Node) startPing(info *Info, pathTest Exchange, timeout int64) (sequence uint32) {
	sequence = n.newSequence()
	put(&n.pings.own, sequence, &ownPing{info: info, start: n.now, pathTest: pathTest,
		timer: n.timers.start(TimerPing, sequence, n.now+timeout)})
	return sequence
}

func (n *Node) onPingAck(from netip.AddrPort, sequence uint32, payload []byte) {
	p := n.pings.own[sequence]
	if p.pathTest != 0 {
		n.finishPathTest(sequence, from, nil)
		return
	}
	member, ok := n.names.find(p.info.Name)
	if !sameHost(p.info.Addr.Addr(), from) && !(ok && n.isSentBy(member, p.info, from)) {
		n.stats.AckSource++
		return
	}
	n.endPing(sequence, p)
	n.reportPingAcked(member, p.info, p.start, payload)
}

func (n *Node) endPing(sequence uint32, p *ownPing) {
	n.timers.stop(p.timer)
	delete(n.pings.own, sequence)
}

// firePing continues a check, or ends a ping without an ack.
func (n *Node) firePing(sequence uint32) {
	if q := n.pings.checks[sequence]; q != nil {
		n.fireCheck(q)
		return
	}
	p := n.pings.own[sequence]
	delete(n.pings.own, sequence)
	if p.pathTest != 0 {
		n.out.event(Event{Kind: EventExchange, Exchange: p.pathTest, From: p.info.Addr, Err: ErrNoAck})
	}
}

// reportPingAcked delivers the round-trip time and payload of an ack to the application.
func (n *Node) reportPingAcked(member uint32, info *Info, start int64, payload []byte) {
	e := n.out.payload(EventPingAcked, payload)
	e.Info, e.Member, e.RTT = info, member, time.Duration(n.now-start)
}
