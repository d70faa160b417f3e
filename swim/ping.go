package swim

import (
	"fmt"
	"net/netip"
	"time"

	"serf/swim/internal/env"
	"serf/swim/internal/gossip"
	"serf/swim/internal/peers"
	"serf/swim/internal/stream"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
	"serf/swim/msgpack"
)

// pinger is the role that asks and answers whether members are alive. It keeps the open pings by
// sequence number, and draws no conclusions: the purpose of a check does.
type pinger struct {
	*shared
	send    *gossip.Sender
	streams *stream.Dialer

	digester   Digester // nil: no digests
	ackPayload []byte
	ackBuf     [88]byte // initial memory of ackPayload

	reserved uint32 // sequence number of the open probe, or 0
	own      map[uint32]*ownPing
	checks   map[uint32]*openCheck
	proxied  map[uint32]*proxiedPing
}

// ownPing is an open ping of the Ping command, or of a PathTest.
type ownPing struct {
	info     *Info
	start    int64
	timer    timer.Handle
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
	timer     timer.Handle
}

// pingsMax limits the open pings and checks besides the probe.
const pingsMax = 1024

// newSequence returns a random sequence number that no open ping uses. It cannot be guessed, so
// only a host that received the ping can ack it.
func (pg *pinger) newSequence() uint32 {
	for {
		s := pg.env.Rand().Uint32()
		if s != 0 && s != pg.reserved && pg.proxied[s] == nil && pg.own[s] == nil &&
			pg.checks[s] == nil {
			return s
		}
	}
}

// reserveSequence returns a sequence number for a probe. No ping gets it until closeCheck.
func (pg *pinger) reserveSequence() uint32 {
	pg.reserved = pg.newSequence()
	return pg.reserved
}

// acked handles an ack that is not for the probe.
func (pg *pinger) acked(from netip.AddrPort, m *Ack) {
	switch {
	case pg.checks[m.Sequence] != nil:
		pg.onCheckAck(pg.checks[m.Sequence], from)
	case pg.proxied[m.Sequence] != nil:
		pg.onProxiedAck(from, m.Sequence)
	case pg.own[m.Sequence] != nil:
		pg.onPingAck(from, m.Sequence, m.Payload)
	default:
		pg.env.Stats.StaleAck++
	}
}

// replyAddr returns the address for an ack or nack. It is the source address in the message if that
// is the sender's host or the address of the named member. Otherwise it is the address of the
// packet, so that forged pings cannot direct traffic to a third host.
//
// It also reports whether the member supports checksums, and notes contact, second addresses and
// unknown senders.
func (pg *pinger) replyAddr(from, source netip.AddrPort, node []byte) (to netip.AddrPort, checksum bool) {
	member, r := pg.table.LookupBytes(node)
	if len(node) > 0 && (!r.Known() || r.Status() == Dead) &&
		!pg.cfg.Variant.PushPullsOnTime && pg.schedule.NoteUnknownSender(pg.env.Now()) {
		pg.schedule.Expedite()
	}
	isMember := false
	if r.Known() {
		info := pg.table.Info(r)
		checksum = wire.WantsChecksum(info)
		isMember = SameAddr(info.Addr, source)
		if isMember {
			pg.peers.NoteContact(member, pg.env.Now())
		}
		if isMember && !pg.peers.Contacts.IsSentBy(member, info, from) {
			pg.peers.Contacts.NoteAlias(member, info, from.Addr().Unmap().WithZone(""))
		}
	}
	switch {
	case !source.Addr().IsValid() || source.Port() == 0:
		return from, checksum
	case isMember || peers.SameHost(source.Addr(), from):
		return source, checksum
	}
	pg.env.Stats.RepliesReturned++
	return from, checksum
}

// onIndirectPing pings a member on behalf of another one. The target must be in the table.
func (pg *pinger) onIndirectPing(from netip.AddrPort, b []byte) error {
	m, err := DecodeIndirectPing(b)
	if err != nil {
		return pg.env.Malformed(err)
	}
	requester, _ := pg.replyAddr(from, m.Source, m.SourceNode)
	m.Target = pg.cfg.ports().Received(m.Target)
	member, r := pg.table.LookupBytes(m.Node)
	switch {
	case !r.Known() || !SameAddr(pg.table.Info(r).Addr, m.Target) || member == pg.table.Self():
		pg.env.Stats.ServedRefused++
	case len(pg.proxied) >= pg.cfg.ServedMax:
		pg.env.Stats.ServedFull++
	default:
		pg.proxyPing(member, pg.table.Info(r), requester, &m)
		return nil
	}
	if m.WantNack {
		pg.sendNack(requester, m.Sequence)
	}
	return nil
}

func (pg *pinger) proxyPing(member uint32, info *Info, requester netip.AddrPort, m *IndirectPing) {
	sequence := pg.newSequence()
	end := pg.env.Now() + int64(pg.cfg.ProbeTimeout)
	first := end
	if m.WantNack {
		if first = pg.env.Now() + pg.nackDelay(); pg.cfg.Variant.LateNacks {
			first = end
		}
	}
	env.Put(&pg.proxied, sequence, &proxiedPing{
		requester: requester, original: m.Sequence, member: member, info: info, wantNack: m.WantNack,
		end: end, timer: pg.env.Timers.Start(TimerProxied, sequence, first),
	})
	pg.env.Stats.Served++
	pg.send.AddBroadcasts(pg.sendPing(info, sequence, nil))
}

// nackDelay returns how long the node waits for an ack before it sends a nack. The nack must arrive
// within the probe window of the requester, of which one probe timeout has already passed.
// Lifeguard (§IV-A) uses 80 % of the timeout. Later acks are still forwarded until the probe
// timeout.
func (pg *pinger) nackDelay() int64 {
	wait := int64(pg.cfg.ProbeTimeout)
	if rest := int64(pg.cfg.ProbeInterval) - wait; rest > 0 {
		wait = min(wait, rest)
	}
	return wait * 4 / 5
}

// onProxiedAck forwards the ack of a target to the requester. The alive message of the target
// follows, because the requester cannot get a refutation from the target itself.
func (pg *pinger) onProxiedAck(from netip.AddrPort, sequence uint32) {
	s := pg.proxied[sequence]
	if !pg.peers.Contacts.IsSentBy(s.member, s.info, from) {
		pg.env.Stats.AckSource++
		return
	}
	pg.env.Timers.Stop(s.timer)
	delete(pg.proxied, sequence)
	pg.env.Stats.ServedAcks++
	e := pg.sendAck(s.requester, false, &Ack{Sequence: s.original})
	if r := pg.table.Get(s.member); pg.table.IsAt(s.member, s.info) && r.Status() == Alive && r.Incarnation() > 1 && pg.cfg.checksSuspects() {
		pg.send.AddMessage(e, pg.send.EncodeAlive(pg.table.InfoOf(s.member), r.Incarnation()))
	}
	pg.send.AddBroadcasts(e)
}

// fireProxied sends a nack to the requester, or ends the proxied ping.
func (pg *pinger) fireProxied(sequence uint32) {
	s := pg.proxied[sequence]
	if !s.wantNack {
		delete(pg.proxied, sequence)
		return
	}
	s.wantNack = false
	s.timer = pg.env.Timers.Start(TimerProxied, sequence, s.end)
	pg.env.Stats.ServedNacks++
	pg.sendNack(s.requester, s.original)
}

// Ping sends one ping to the named member at the given address. EventPingAcked follows if an ack
// arrives within the probe timeout; otherwise no event does. The result changes neither the
// member's status nor the local health. Ping fails with ErrBusy if too many pings are open.
func (n *Node) Ping(now time.Time, name string, to netip.AddrPort) error {
	if !n.pings.hasRoomForPing() {
		n.env.Stats.PingsRefused++
		return fmt.Errorf("swim: ping: %w (%d)", ErrBusy, pingsMax)
	}
	n.beginInput(now)
	info := &Info{Name: name, Addr: n.cfg.ports().Complete(to)}
	if known, ok := n.Lookup(name); ok && SameAddr(known.Info.Addr, info.Addr) {
		info = known.Info
	}
	n.pings.sendPing(info, n.pings.startPing(info, 0, int64(n.cfg.ProbeTimeout)), nil)
	n.endInput()
	return nil
}

// startPing registers a ping that ends with an ack or after the timeout.
func (pg *pinger) startPing(info *Info, pathTest Exchange, timeout int64) (sequence uint32) {
	sequence = pg.newSequence()
	env.Put(&pg.own, sequence, &ownPing{info: info, start: pg.env.Now(), pathTest: pathTest,
		timer: pg.env.Timers.Start(TimerPing, sequence, pg.env.Now()+timeout)})
	return sequence
}

func (pg *pinger) onPingAck(from netip.AddrPort, sequence uint32, payload []byte) {
	p := pg.own[sequence]
	if p.pathTest != 0 {
		pg.finishPathTest(sequence, from, nil)
		return
	}
	member, ok := pg.table.Find(p.info.Name)
	if !peers.SameHost(p.info.Addr.Addr(), from) && !(ok && pg.peers.Contacts.IsSentBy(member, p.info, from)) {
		pg.env.Stats.AckSource++
		return
	}
	pg.endPing(sequence, p)
	pg.reportPingAcked(member, p.info, p.start, payload)
}

func (pg *pinger) endPing(sequence uint32, p *ownPing) {
	pg.env.Timers.Stop(p.timer)
	delete(pg.own, sequence)
}

// firePing continues a check, or ends a ping without an ack.
func (pg *pinger) firePing(sequence uint32) {
	if q := pg.checks[sequence]; q != nil {
		pg.fireCheck(q)
		return
	}
	p := pg.own[sequence]
	delete(pg.own, sequence)
	if p.pathTest != 0 {
		pg.env.Out.Event(Event{Kind: EventExchange, Exchange: p.pathTest, From: p.info.Addr, Err: ErrNoAck})
	}
}

// reportPingAcked delivers the round-trip time and payload of an ack to the application.
func (pg *pinger) reportPingAcked(member uint32, info *Info, start int64, payload []byte) {
	e := pg.env.Out.Payload(EventPingAcked, payload)
	e.Info, e.Member, e.RTT = info, member, time.Duration(pg.env.Now()-start)
}

func (pg *pinger) onStreamPing(x Exchange, b []byte) error {
	m, err := DecodePing(b)
	switch {
	case err != nil:
		err = pg.env.Malformed(err)
	case len(m.Node) > 0 && string(m.Node) != pg.env.Name():
		pg.env.Stats.PingsOtherNode++
		err = fmt.Errorf("swim: stream: %w (%q)", ErrWrongNode, m.Node)
	}
	if err != nil {
		pg.env.Out.Add(EffectClose).Exchange = x
		return err
	}
	pg.env.Stats.StreamsServed++
	e := pg.env.Out.Add(EffectReply)
	e.Exchange = x
	e.Body = AppendAck(e.Body, &Ack{Sequence: m.Sequence, Digest: pg.digestFor(m.Digest)})
	return nil
}

// PathTest is a ping that tests the network path to an address. It differs from a probe: its result
// is only reported, and an ack counts from any address, because its sender is part of the result.
type PathTest struct {
	// Name is the member that is pinged. If it is empty, any member at the address responds.
	Name string
	To   netip.AddrPort
	// Bytes is the length to which the ping is padded. 0 means no padding, and values above
	// Config.PacketBytesMax mean that length.
	Bytes int
	// Stream sends the ping over a stream instead of in a packet.
	Stream bool
	// ReplyToSource requests that the ack is sent to the source of the packet instead of to the
	// advertised address. The two differ behind a NAT device.
	ReplyToSource bool
	Timeout       time.Duration
}

// TestPath starts t. An EventExchange reports the result: Err is nil if an ack arrived, From is its
// sender, and RTT the time that it took. TestPath fails with ErrBusy if too many pings or streams
// are open, and with ErrAddress.
func (n *Node) TestPath(now time.Time, t PathTest) (Exchange, error) {
	switch {
	case !t.To.Addr().IsValid():
		return 0, fmt.Errorf("swim: test path: %w", ErrAddress)
	case !n.pings.hasRoomForPing() || t.Stream && n.streams.IsFull():
		n.env.Stats.PingsRefused++
		return 0, fmt.Errorf("swim: test path: %w", ErrBusy)
	}
	n.beginInput(now)
	defer n.endInput()
	return n.pings.testPath(t), nil
}

func (pg *pinger) testPath(t PathTest) Exchange {
	info := &Info{Name: t.Name, Addr: pg.cfg.ports().Complete(t.To)}
	if t.Stream {
		sequence := pg.newSequence()
		x, _ := pg.streams.Add(stream.Request{Kind: stream.PathTest, To: info.Addr, Sequence: sequence, Start: pg.env.Now()})
		e := pg.streams.Dial(x, info.Addr)
		e.Deadline = pg.env.Time(pg.env.Now() + int64(t.Timeout))
		e.Body = pg.appendTestPing(e.Body, sequence, &t)
		return x
	}
	x := pg.streams.NewNumber()
	sequence := pg.startPing(info, x, int64(t.Timeout))
	e := pg.env.Out.PacketTo(info)
	e.Probe = sequence
	e.Batch.Body = pg.appendTestPing(e.Batch.Body, sequence, &t)
	e.EndMessage()
	return x
}

// appendTestPing appends a ping with padding in an unknown field, which all members ignore. The
// padding is random, so that it cannot be compressed.
func (pg *pinger) appendTestPing(dst []byte, sequence uint32, t *PathTest) []byte {
	m := Ping{Sequence: sequence, Node: []byte(t.Name)}
	if !t.ReplyToSource {
		m.Source, m.SourceNode = pg.env.Addr(), pg.env.NameBytes()
	}
	start := len(dst)
	dst = AppendPing(dst, &m)
	const overhead = 1 + len("Padding") + 3 // of the field
	padding := min(t.Bytes, pg.cfg.PacketBytesMax) - (len(dst) - start) - overhead
	if padding <= 0 {
		return dst
	}
	dst[start+1]++ // number of fields
	dst = msgpack.AppendRawBytes(dst, []byte("Padding"))
	random := make([]byte, padding)
	for i := range random {
		random[i] = byte(pg.env.Rand().Uint32())
	}
	return msgpack.AppendRawBytes(dst, random)
}

func (pg *pinger) onUnsent(sequence uint32) {
	if ping := pg.own[sequence]; ping != nil && ping.pathTest != 0 {
		pg.finishPathTest(sequence, ping.info.Addr, ErrUnsent)
	}
}

// finishPathTest reports the result of a ping that was acked from an address, or could not be sent.
func (pg *pinger) finishPathTest(sequence uint32, from netip.AddrPort, err error) {
	ping := pg.own[sequence]
	pg.endPing(sequence, ping)
	pg.env.Out.Event(Event{
		Kind: EventExchange, Exchange: ping.pathTest, From: wire.Unmap(from), RTT: time.Duration(pg.env.Now() - ping.start), Err: err,
	})
}
