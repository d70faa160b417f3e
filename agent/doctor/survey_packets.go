package doctor

import (
	"net/netip"
	"slices"
	"time"

	"serf/agent/internal/diag"
	"serf/eventbus"
	"serf/swim"
)

const (
	// samplesMin is the number of pings that a member gets if none is lost, and samplesMax the
	// maximum number of packets of a test.
	samplesMin = 30
	samplesMax = int(testTime / tickInterval)
	// briefEvery is the number of ticks between the packets of a brief test.
	briefEvery = 5
	// patienceMin is the time after which a reply is overdue, in addition to the longest round-trip
	// time and a quarter of it.
	patienceMin = 400 * time.Millisecond
	// helpersMax is the number of members that ping each other, and witnessesMax the number of
	// those that ping a member that does not respond.
	helpersMax   = 8
	witnessesMax = 3
	// relayBytes is at least the length of the header of a relay message without the name.
	relayBytes = 72
	// checksumBytes is the length of the checksum that a peer may add to a packet.
	checksumBytes = 5
)

// shorterSizes are tried if the longest packets do not arrive. They fit into common MTUs with IPv4
// and IPv6; the last one fits into all.
var shorterSizes = []int{1372, 1332, 1232, 1100, packetLimitMin, 500}

// packet is a packet that requests a reply.
type packet struct {
	target *target
	tick   int
	sent   time.Time
	acked  bool
	nacked bool
	rtt    time.Duration
	// viaStream is set if a stream has requested the ack. Its source and time then show nothing.
	viaStream bool
}

// series are the packets of one test.
type series []*packet

func (s series) acked() bool { return slices.ContainsFunc(s, func(p *packet) bool { return p.acked }) }

// tally counts the packets, without those whose reply may still arrive.
func (s series) tally(now time.Time) (t tally) {
	for _, p := range s {
		if p.acked {
			t.acked++
		}
		if p.acked || now.Sub(p.sent) > patienceMin+p.target.rttMax*5/4 {
			t.sent++
		}
	}
	return t
}

// packetTests are the tests of a member over UDP; see peer.
type packetTests struct {
	smallPings, sourcePings series
	longPings, returns      map[int]series
	// oversized are pings as long as the request to send back a packet of the greatest length.
	oversized           series
	flowThere, flowBack flowTest
	// rttMax is the longest round trip of any acked packet, and anyAcked reports that there is one.
	// onMessage sets both, except for acks that a stream has requested.
	rttMax   time.Duration
	anyAcked bool
	// anySent reports that repeat has sent a packet without an error. peer.sendErr then stays nil.
	anySent bool
}

// countPackets sets the tallies of the peer. It must be called only once, because it adds to rtts
// and to the counts of pings.
func (t *target) countPackets(now time.Time) {
	t.small, t.source = t.smallPings.tally(now), t.sourcePings.tally(now)
	t.newFlow, t.newFlowBack = t.flowThere.packets.tally(now), t.flowBack.packets.tally(now)
	t.sendsNoNewFlow = t.flowBack.impossible
	count := func(bySize map[int]series) map[int]tally {
		tallies := make(map[int]tally)
		for size, s := range bySize {
			tallies[size] = s.tally(now)
		}
		return tallies
	}
	t.long, t.back = count(t.longPings), count(t.returns)
	for _, p := range t.smallPings {
		if !t.repliedAt.IsZero() && p.sent.After(t.repliedAt) {
			t.pingsSinceReply++
		}
		t.silentTail++
		if p.acked {
			t.rtts, t.silentTail = append(t.rtts, p.rtt), 0
		}
	}
	slices.Sort(t.rtts)
}

// testPackets sends the next packet of each test of t that has no result yet.
//
// The tests build on each other. All that follow the small pings are compared with them, so they
// begin only when one was acked. sourcePings are the exception: they look for the reason why none
// was.
func (r *round) testPackets(t *target) {
	every, reached := r.ticksBetweenPackets(t), t.smallPings.acked()
	small := t.smallPings.tally(r.now)
	if t.brief && t.isQuiet() {
		r.pending = true // the streams find out whether its host is up
		return
	}
	needsSamples := !t.brief && (len(t.smallPings) < samplesMin || r.loss)
	if !reached || needsSamples {
		r.repeat(t, &t.smallPings, every, r.ping(t, 0))
	}
	awaitsAcks := small.sent < len(t.smallPings) && !t.brief
	r.pending = r.pending || awaitsAcks
	if !reached && small.lost() > 0 && !t.brief {
		r.repeat(t, &t.sourcePings, every, func(sequence uint32) []byte {
			return diag.Ping(&swim.Ping{Sequence: sequence, Node: []byte(t.name)}, diag.NoRequest, 0)
		})
	}
	if !reached {
		return
	}
	r.testNewFlow(t)
	limit := r.local.PacketBytes
	arrived := r.testSizes(t, &t.longPings, limit, every, r.ping)
	if arrived && !t.brief {
		r.testReturns(t, limit)
	}
}

// ticksBetweenPackets returns how rarely t is pinged. All hosts without a sign of life together get
// about one packet per tick: while the system looks for a missing neighbour, the packets for it
// fill the send buffer of the gossip socket.
func (r *round) ticksBetweenPackets(t *target) int {
	switch {
	case t.isQuiet():
		return max(briefEvery, 2*r.quiet)
	case t.brief:
		return briefEvery
	}
	return 1
}

// isQuiet reports whether nothing has come from the host of a member.
func (t *target) isQuiet() bool {
	answered := t.stream.best() != "" && rank(t.stream.best()) <= rank(diag.Silent)
	return t.name != "" && !answered && !t.anyAcked && !t.heardFrom.IsValid()
}

// seesLoss reports whether a member that responds has missed a ping. All members then get many
// pings, so that their loss can be compared.
func (r *round) seesLoss() bool {
	return slices.ContainsFunc(r.targets, func(t *target) bool {
		small := t.smallPings.tally(r.now)
		return !t.brief && small.acked > 0 && small.lost() > 0
	})
}

// testSizes tests packets of the length limit, and reports whether one has arrived. While they do
// not, it looks for the greatest length that does.
func (r *round) testSizes(t *target, tests *map[int]series, limit, every int, encode func(*target, int) encoder) bool {
	if *tests == nil {
		*tests = make(map[int]series)
	}
	try := func(size, every int) (acked bool) {
		s := (*tests)[size]
		if s.acked() {
			return true
		}
		r.repeat(t, &s, every, encode(t, size))
		(*tests)[size] = s
		return false
	}
	if try(limit, every) {
		return true
	}
	// Shorter packets are sent only after three of the full length were lost. The sizes descend, so
	// the first one that has arrived ends the search.
	for _, size := range shorterSizes {
		needsShorter := (*tests)[limit].tally(r.now).lost() >= 3 && !t.brief
		if !needsShorter || (size < limit && try(size, 3)) {
			break
		}
	}
	return false
}

// testReturns tests long packets towards this agent. The request is longer than the packet that it
// asks for, so it must be known to arrive.
func (r *round) testReturns(t *target, limit int) {
	if !t.view.lists(r.local.name, r.local.advertised) && t.view != nil {
		return // members relay only to members
	}
	if t.settings != nil {
		limit = min(limit, t.settings.PacketBytes)
	}
	header := relayBytes + len(r.local.name)
	if !t.oversized.acked() && t.oversized.tally(r.now).lost() < 5 {
		r.repeat(t, &t.oversized, 1, r.ping(t, limit+header))
		return
	}
	if !t.oversized.acked() {
		limit -= header // the request must then fit into the length that is known to arrive
	}
	r.testSizes(t, &t.returns, limit, 1, r.relay)
}

// encoder returns the message with a sequence number.
type encoder func(sequence uint32) []byte

// repeat notes that a test is in progress, and sends its next packet to t if that is due.
func (r *round) repeat(t *target, s *series, every int, encode encoder) {
	due := r.isDue(*s, every)
	if !due {
		return
	}
	sequence, p := r.expect(t)
	if err := r.access.Send(t.addr, encode(sequence)); err == nil {
		t.anySent, t.sendErr = true, nil
	} else if !t.anySent {
		t.sendErr = err
	}
	*s = append(*s, p)
}

// isDue notes that a test is in progress, and reports whether its next packet must be sent.
func (r *round) isDue(s series, every int) bool {
	// A series that is full and has no ack stays pending, because late acks may still arrive.
	r.pending = r.pending || len(s) < samplesMax || !s.acked()
	return r.sending && len(s) < samplesMax && (len(s) == 0 || r.tick-s[len(s)-1].tick >= every)
}

// expect returns a new sequence number, and the packet that notes the reply with this number.
func (r *round) expect(t *target) (sequence uint32, p *packet) {
	r.sequence++
	r.packets[r.sequence] = &packet{target: t, tick: r.tick, sent: time.Now()}
	return r.sequence, r.packets[r.sequence]
}

// ping returns the encoder of pings in packets of the given length, or as short as possible.
func (r *round) ping(t *target, size int) encoder {
	return func(sequence uint32) []byte {
		m := swim.Ping{Sequence: sequence, Node: []byte(t.name), Source: r.local.advertised, SourceNode: []byte(r.local.name)}
		return diag.Ping(&m, diag.NoRequest, size-r.local.OverheadBytes)
	}
}

// relay returns the encoder of requests to send back a packet of the given length. All agents do
// that for the response to a query.
func (r *round) relay(t *target, size int) encoder {
	return func(sequence uint32) []byte {
		m := eventbus.ResponseMessage{ID: sequence, From: []byte(t.name)}
		const typeAndLengthBytes = 3
		m.Payload = diag.Padding(size - r.local.OverheadBytes - checksumBytes - typeAndLengthBytes - len(eventbus.AppendResponse(nil, &m)))
		return eventbus.AppendRelayTo([]byte{byte(swim.TypeUser)}, r.local.advertised, r.local.name, eventbus.AppendResponse(nil, &m))
	}
}

// detourTest asks helper to ping target.
type detourTest struct {
	helper, target *target
	pings          series
}

func (d *detourTest) count() detour {
	result := detour{helper: d.helper.peer, target: d.target.peer, acks: d.pings.tally(time.Now()).acked}
	for _, p := range d.pings {
		if p.nacked && !p.acked {
			result.nacks++
		}
	}
	return result
}

// testDetours asks members that respond to ping each other, and the members that do not respond.
func (r *round) testDetours() {
	var helpers []*target
	for _, t := range r.targets {
		if len(helpers) < helpersMax && !t.brief && t.smallPings.acked() {
			for _, helper := range helpers {
				r.testDetour(helper, t)
			}
			helpers = append(helpers, t)
		}
	}
	for _, t := range r.targets {
		if small := t.smallPings.tally(r.now); !t.brief && small.acked == 0 && small.lost() > 0 && !t.isOtherAgent() {
			for _, helper := range helpers[:min(len(helpers), witnessesMax)] {
				r.testDetour(helper, t)
			}
		}
	}
}

func (r *round) testDetour(helper, t *target) {
	i := slices.IndexFunc(r.detours, func(d *detourTest) bool { return d.helper == helper && d.target == t })
	if i < 0 {
		i, r.detours = len(r.detours), append(r.detours, &detourTest{helper: helper, target: t})
	}
	if d := r.detours[i]; !d.pings.acked() {
		r.repeat(helper, &d.pings, r.ticksBetweenPackets(t), func(sequence uint32) []byte {
			return swim.AppendIndirectPing(nil, &swim.IndirectPing{
				Sequence: sequence, Target: t.addr, Node: []byte(t.name), WantNack: true,
				Source: r.local.advertised, SourceNode: []byte(r.local.name),
			})
		})
	}
}

// onMessage is the diag.Tap of the survey. It consumes the replies to its packets.
func (s *survey) onMessage(from netip.AddrPort, at time.Time, message []byte) bool {
	from = netip.AddrPortFrom(from.Addr().Unmap().WithZone(""), from.Port())
	s.mu.Lock()
	defer s.mu.Unlock()
	sequence, isReply := decodeSequence(message)
	p := s.packets[sequence]
	switch {
	case !isReply || p == nil:
		s.noteSender(from, message)
		return false
	case swim.MessageType(message[0]) == swim.TypeNack:
		p.nacked = true
	case p.viaStream:
		p.acked = true
	case !p.acked:
		p.acked, p.rtt = true, max(at.Sub(p.sent), 0)
		p.target.anyAcked, p.target.rttMax = true, max(p.target.rttMax, p.rtt)
	}
	return true
}

// decodeSequence returns the sequence number of an ack or a nack, or the ID of a response.
func decodeSequence(message []byte) (sequence uint32, ok bool) {
	switch {
	case len(message) < 2:
		// It is too short for a type and a number.
	case swim.MessageType(message[0]) == swim.TypeAck:
		m, err := swim.DecodeAck(message)
		return m.Sequence, err == nil
	case swim.MessageType(message[0]) == swim.TypeNack:
		m, err := swim.DecodeNack(message)
		return m.Sequence, err == nil
	case swim.MessageType(message[0]) == swim.TypeUser && eventbus.MessageType(message[1]) == eventbus.TypeResponse:
		m, err := eventbus.DecodeResponse(message[1:])
		return m.ID, err == nil && m.LTime == 0
	}
	return 0, false
}

// noteSender notes that a member runs if message is one of its pings.
func (s *survey) noteSender(from netip.AddrPort, message []byte) {
	if len(message) == 0 || swim.MessageType(message[0]) != swim.TypePing {
		return
	}
	m, err := swim.DecodePing(message)
	for _, t := range s.targets {
		if err == nil && t.name != "" && t.name == string(m.SourceNode) && swim.SameAddr(t.addr, m.Source) {
			t.heardFrom = from
		}
	}
}

// A firewall that tracks connections takes all packets between two gossip ports for replies, as
// long as both members send. Only a packet from a new port shows whether it admits new flows.

// newFlowEvery is the number of ticks between pings from new ports. Each of them takes an entry in
// the connection tables on its way.
const newFlowEvery = 2

// flowTest sends packets from new ports in one direction.
type flowTest struct {
	packets    series // those that are known to be sent
	impossible bool   // the sender cannot send them
}

func (f *flowTest) hasResult() bool { return f.impossible || f.packets.acked() }

// testNewFlow sends the next ping from a new port to t. Its ack goes to the advertised address.
func (r *round) testNewFlow(t *target) {
	test := &t.flowThere
	if test.hasResult() {
		return
	}
	due := r.isDue(test.packets, max(r.ticksBetweenPackets(t), newFlowEvery))
	if !due {
		return
	}
	sequence, p := r.expect(t)
	test.impossible = r.access.SendFromNewPort(t.addr, r.ping(t, 0)(sequence)) != nil
	if !test.impossible {
		test.packets = append(test.packets, p)
	}
}

// testNewFlowBack asks t for its next packet from a new port.
func (r *round) testNewFlowBack(t *target) {
	test := &t.flowBack
	if test.hasResult() {
		return
	}
	due := r.isStreamDue(&t.flowRequest, streamInterval)
	if !due {
		return
	}
	sequence, p := r.expect(t)
	p.viaStream = true
	m := swim.Ping{Sequence: sequence, Node: []byte(t.name), Source: r.local.advertised, SourceNode: []byte(r.local.name)}
	// The packet counts only once it is known to be sent. A request that fails must not look like a
	// lost packet.
	r.open(t, &t.flowRequest, streamInterval, diag.Ping(&m, diag.WantPacket, 0), func(reply diag.Reply) {
		switch {
		case p.acked, reply.Report != nil && reply.Report.Callback == diag.Sent:
			p.sent, test.packets = time.Now(), append(test.packets, p)
		case reply.Report != nil:
			test.impossible = true
		}
	})
}
