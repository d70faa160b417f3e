//go:build real

package conform

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"time"
)

// peer is a simulated member. It sends the messages of a check and records those that it receives.
// It replies to pings and push/pulls unless silent or deaf is set.
//
// On a busy machine its acks can be late. In checks of the gossip ports, it therefore refutes
// suspicions until the check first calls setSilent.
type peer struct {
	t    *trial
	name string
	ip   string
	port uint16
	long bool // sends its address in 16 bytes
	// source is the IP address from which it opens streams; by default, the kernel chooses one.
	source string
	wrapping

	udp net.PacketConn
	tcp net.Listener

	mu      sync.Mutex
	silent  bool // does not reply to packets
	deaf    bool // does not reply on streams
	seen    []received
	streams []streamRequest
	invalid int                        // packets that could not be decoded; guarded by mu
	own     nodeState                  // the entry that the agent has for the peer; guarded by mu
	refutes bool                       // guarded by mu
	payload []byte                     // of the peer's acks; guarded by mu
	digest  []byte                     // of the peer's acks; guarded by mu
	anyName bool                       // acks pings for any name; guarded by mu
	inParts bool                       // writes streams with writeInParts; guarded by mu
	answer  func(streamRequest) []byte // replaces the usual answer to a stream; guarded by mu
	script  script                     // guarded by mu
}

// peer opens a peer on an unused address.
func (t *trial) peer(name string, w ...wrapping) *peer { return t.peerAt(name, freeAddress(), w...) }

// peerAt opens a peer on an address.
func (t *trial) peerAt(name, ip string, w ...wrapping) *peer {
	p := &peer{name: name, ip: ip, port: 7946}
	if len(w) > 0 {
		p.wrapping = w[0]
	}
	return t.open(p)
}

// open starts a peer that has a name, an address and a port.
func (t *trial) open(p *peer) *peer {
	p.t, p.own, p.refutes = t, p.self(1), t.portsOnly
	at := fmt.Sprint(p.ip, ":", p.port)
	var err error
	p.udp, err = net.ListenPacket("udp", at)
	t.must(err, "open the peer's packet socket")
	t.must(p.udp.(*net.UDPConn).SetReadBuffer(4<<20), "enlarge the peer's socket buffer")
	p.tcp, err = net.Listen("tcp", at)
	t.must(err, "open the peer's stream socket")
	var running sync.WaitGroup
	running.Go(func() { p.readPackets(p.udp, p.name) })
	running.Go(p.acceptStreams)
	t.cleanup(func() {
		p.udp.Close()
		p.tcp.Close()
		running.Wait()
	})
	return p
}

func (p *peer) addr() []byte {
	return either(p.long, longForm(netIP(p.ip)), netIP(p.ip))
}

// longForm returns an IPv4 address in 16 bytes.
func longForm(addr []byte) []byte { return net.IP(addr).To16() }

// self returns the entry of the peer in a push/pull.
func (p *peer) self(incarnation uint32) nodeState {
	return nodeState{Name: p.name, Addr: p.addr(), Port: p.port, Meta: tags(nil), Incarnation: incarnation, State: stateAlive, Vsn: versions}
}

// alive sends an alive message about the peer.
func (p *peer) alive(incarnation uint32) alive {
	return alive{Incarnation: incarnation, Node: p.name, Addr: p.addr(), Port: p.port, Meta: tags(nil), Vsn: versions}
}

// ping returns a ping that the agent acks to the address of the peer.
func (p *peer) ping(a *agentProc, seq uint32) []byte {
	m := ping{SeqNo: seq, Node: a.Node, SourceAddr: p.addr(), SourcePort: p.port}
	if a.Node != "shared" { // a lone agent may join a sender with a name
		m.SourceNode = p.name
	}
	return message(typePing, m)
}

// send sends messages in a packet with the wrappers of the peer.
func (p *peer) send(a *agentProc, messages ...[]byte) { p.raw(a, p.packet(messages...)) }

// raw sends a datagram without wrappers.
func (p *peer) raw(a *agentProc, datagram []byte) {
	p.notePacket(p.name, a.Node, datagram)
	_, err := p.udp.WriteTo(datagram, a.udpAddr())
	p.t.must(err, "send a packet")
}

// notePacket adds a packet to the timeline.
func (p *peer) notePacket(from, to string, datagram []byte) {
	w := p.wrappers()
	p.t.timeline.message(from, to, func() string { return w.describePacket(datagram) })
}

// wrappers returns the wrappers of the peer, for a goroutine that runs concurrently with useKeys.
func (p *peer) wrappers() wrapping {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.wrapping
}

// useKeys makes the peer encrypt with the first key, and accept all of them.
func (p *peer) useKeys(keys ...[]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.key, p.otherKeys = keys[0], keys[1:]
}

// listenAs makes the peer receive the packets of another member without replying, and returns the
// address of that member. A broadcast is sent only a few times, to random members. A check that
// waits for one must listen on all addresses.
func (p *peer) listenAs(name string) string {
	ip := freeAddress()
	conn, err := net.ListenPacket("udp", ip+":7946")
	p.t.must(err, "open a packet socket")
	var running sync.WaitGroup
	running.Go(func() { p.readPackets(conn, name) })
	p.t.cleanup(func() {
		conn.Close()
		running.Wait()
	})
	return ip
}

// readPackets records the packets for a member. It replies only on the peer's own socket.
func (p *peer) readPackets(conn net.PacketConn, member string) {
	b := make([]byte, 65536)
	for {
		n, from, err := conn.ReadFrom(b)
		if err != nil {
			return
		}
		datagram := slices.Clone(b[:n])
		p.notePacket(p.t.timeline.sender(from), member, datagram)
		messages, err := p.wrappers().unwrap(datagram)
		for i := range messages {
			messages[i].to, messages[i].at = member, time.Now()
		}
		p.mu.Lock()
		if err != nil {
			p.invalid++
		}
		p.seen = append(p.seen, messages...)
		silent, onMessage := p.silent, p.script.onMessage
		p.mu.Unlock()
		if conn != p.udp {
			continue
		}
		for _, m := range messages {
			if onMessage != nil {
				onMessage(m)
			}
			if silent {
				continue
			}
			if reply := p.replyTo(m); reply != nil {
				p.sendTo(from, reply)
			}
		}
	}
}

// sendTo sends each message in a packet of its own. Unlike send, it works on any goroutine.
func (p *peer) sendTo(to net.Addr, messages ...[]byte) {
	for _, m := range messages {
		packet := p.wrappers().packet(m)
		p.notePacket(p.name, p.t.timeline.sender(to), packet)
		_, _ = p.udp.WriteTo(packet, to) // an error means that the socket is closing
	}
}

// replyTo returns the ack to a ping, the refutation of a suspect or dead message, or nil.
func (p *peer) replyTo(m received) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch m.kind {
	case typePing:
		if q := decodeAs[ping](m.body); q.Node == p.name || q.Node == "" || p.anyName {
			return message(typeAck, ack{q.SeqNo, p.payload, p.digest})
		}
	case typeSuspect, typeDead:
		if r := decodeAs[failureReport](m.body); r.Node == p.name && p.refutes {
			p.own.Incarnation = max(p.own.Incarnation, r.Incarnation+1)
			return message(typeAlive, p.own.alive())
		}
	}
	return nil
}

// incarnation returns the latest incarnation that the peer has announced.
func (p *peer) incarnation() uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.own.Incarnation
}

// announce sends an alive message about the peer with the next incarnation.
func (p *peer) announce(a *agentProc) {
	p.mu.Lock()
	p.own.Incarnation++
	m := p.own.alive()
	p.mu.Unlock()
	p.send(a, message(typeAlive, m))
}

// isAccused matches suspect or dead messages about the peer that it has not refuted yet.
func (p *peer) isAccused(kind byte) func(received) bool {
	incarnation := p.incarnation()
	return func(m received) bool {
		return isAbout(kind, p.name)(m) && decodeAs[failureReport](m.body).Incarnation >= incarnation
	}
}

// setSilent stops or resumes replying.
func (p *peer) setSilent(packets, streams bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silent, p.deaf, p.refutes = packets, streams, false
	p.t.timeline.note("%s %s packets and %s streams", p.name, either(packets, "ignores", "answers"), either(streams, "ignores", "answers"))
}

// undecodable returns the number of packets that could not be decoded.
func (p *peer) undecodable() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.invalid
}

// mark returns a position for since.
func (p *peer) mark() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.seen)
}

// since returns the messages received after the mark.
func (p *peer) since(mark int) []received {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seen[mark:len(p.seen):len(p.seen)]
}

// await waits for a message, which may have been received before.
func (p *peer) await(expected string, accept func(received) bool) received {
	return p.awaitSince(0, expected, accept)
}

// awaitSince waits for a message received after a mark.
func (p *peer) awaitSince(mark int, expected string, accept func(received) bool) received {
	var found received
	yes := p.t.poll(replyTimeout, pollInterval/10, p.name+" receives "+expected, func() bool {
		messages := p.since(mark)
		for _, m := range messages {
			if accept(m) {
				found = m
				return true
			}
		}
		mark += len(messages)
		return false
	})
	if !yes {
		p.t.failf("expected: %s receives %s within %s\nseen:     %s", p.name, expected, replyTimeout, noMatch)
	}
	return found
}

// noMatch is what a peer has seen after a wait in vain. The timeline has its messages.
const noMatch = "no such message; see below for those that it received"

// awaitAck waits for the ack with a sequence number.
func (p *peer) awaitAck(seq uint32) received {
	return p.await(fmt.Sprintf("an ack with sequence number %d", seq), isAck(seq))
}

// fence sends a ping and waits for its ack. By then the agent has read all earlier packets and sent
// the immediate replies.
func (p *peer) fence(a *agentProc, seq uint32) {
	p.send(a, p.ping(a, seq))
	p.awaitAck(seq)
}

// letRun waits until the agent has run for a time. A busy machine can stall the agent, so only
// steps that end with an ack count.
func (p *peer) letRun(a *agentProc, d time.Duration) {
	const step = 250 * time.Millisecond
	for range d / step {
		time.Sleep(step)
		p.roundTrip(a)
	}
}

// letPass waits until a deadline, and then lets the agent handle its timers. Unlike letRun, it
// takes no longer on a busy machine. The agent gets a ping each second, so that it is not cut off.
func (p *peer) letPass(a *agentProc, deadline time.Time) {
	for time.Now().Before(deadline) {
		time.Sleep(min(time.Second, time.Until(deadline)))
		p.roundTrip(a)
	}
	p.letRun(a, 250*time.Millisecond)
}

// roundTrip is fence with a sequence number that the check has not used. It repeats its ping,
// because a burst of gossip can fill the peer's socket buffer.
func (p *peer) roundTrip(a *agentProc) {
	mark := p.mark()
	seq := uint32(100000 + mark)
	var sent time.Time
	isAcked := p.t.poll(replyTimeout, pollInterval/10, "an ack", func() bool {
		if time.Since(sent) > 2*time.Second {
			// A lone agent may join a sender with a name.
			p.send(a, message(typePing, ping{SeqNo: seq, Node: a.Node}))
			sent = time.Now()
		}
		return slices.ContainsFunc(p.since(mark), isAck(seq))
	})
	p.t.expect(isAcked, fmt.Sprintf("%s receives an ack with sequence number %d within %s", p.name, seq, replyTimeout), plain(noMatch))
}

// never fails the check if a matching message was received.
func (p *peer) never(expected string, accept func(received) bool) { p.neverSince(0, expected, accept) }

// neverSince fails the check if a matching message was received after a mark.
func (p *peer) neverSince(mark int, expected string, accept func(received) bool) {
	for _, m := range p.since(mark) {
		p.t.expect(!accept(m), expected, m)
	}
}

// matching returns the matching messages that were received after a mark.
func (p *peer) matching(mark int, accept func(received) bool) []received {
	return slices.DeleteFunc(slices.Clone(p.since(mark)), func(m received) bool { return !accept(m) })
}

func isNack(seq uint32) func(received) bool {
	return func(m received) bool { return m.kind == typeNack && decodeAs[nack](m.body).SeqNo == seq }
}

// isPingFor matches the pings that name a member.
func isPingFor(name string) func(received) bool {
	return func(m received) bool { return m.kind == typePing && decodeAs[ping](m.body).Node == name }
}

func isAck(seq uint32) func(received) bool {
	return func(m received) bool { return m.kind == typeAck && decodeAs[ack](m.body).SeqNo == seq }
}

func isKind(kind byte) func(received) bool {
	return func(m received) bool { return m.kind == kind }
}

// isAbout matches alive, suspect and dead messages about a node.
func isAbout(kind byte, node string) func(received) bool {
	return func(m received) bool { return m.kind == kind && subject(m) == node }
}

func subject(m received) string {
	switch m.kind {
	case typeAlive:
		return decodeAs[alive](m.body).Node
	case typeSuspect, typeDead:
		return decodeAs[failureReport](m.body).Node
	default:
		return ""
	}
}

// awaitPings waits for n pings with different numbers, which may have been received before.
func (p *peer) awaitPings(n int) { p.t.relyOn(membersAreProbed, func() { p.awaitPingsSince(0, n) }) }

// awaitPingsSince waits for n pings with different numbers after a mark.
func (p *peer) awaitPingsSince(mark, n int) {
	seen := map[uint32]bool{}
	for len(seen) < n { // each has its own timeout, because late acks slow the probes down
		m := p.awaitSince(mark, fmt.Sprintf("ping %d of %d", len(seen)+1, n), func(m received) bool {
			return m.kind == typePing && !seen[decodeAs[ping](m.body).SeqNo]
		})
		seen[decodeAs[ping](m.body).SeqNo] = true
	}
}
