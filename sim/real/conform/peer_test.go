//go:build real

package conform

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
)

// peer is a simulated member. It sends the messages of a check and records those that it receives.
// It replies to pings and push/pulls unless silent or deaf is set.
type peer struct {
	t    *trial
	name string
	ip   string
	wrapping

	udp net.PacketConn
	tcp net.Listener

	mu      sync.Mutex
	silent  bool // does not reply to packets
	deaf    bool // does not reply on streams
	seen    []received
	streams []streamRequest
	errs    []string
	invalid []plain                    // streams that could not be decoded; guarded by mu
	payload []byte                     // of the peer's acks; guarded by mu
	digest  []byte                     // of the peer's acks; guarded by mu
	anyName bool                       // acks pings for any name; guarded by mu
	sent    []string                   // decoded
	answer  func(streamRequest) []byte // replaces the usual answer to a stream; guarded by mu
}

// peer opens a peer on an unused address.
func (t *trial) peer(name string, w ...wrapping) *peer { return t.peerAt(name, freeAddress(t), w...) }

// peerAt opens a peer on an address.
func (t *trial) peerAt(name, ip string, w ...wrapping) *peer {
	p := &peer{t: t, name: name, ip: ip}
	if len(w) > 0 {
		p.wrapping = w[0]
	}
	var err error
	p.udp, err = net.ListenPacket("udp", p.ip+":7946")
	t.must(err, "open the peer's packet socket")
	p.tcp, err = net.Listen("tcp", p.ip+":7946")
	t.must(err, "open the peer's stream socket")
	var running sync.WaitGroup
	running.Go(func() { p.readPackets(p.udp, true) })
	running.Go(p.acceptStreams)
	t.cleanup(func() {
		p.udp.Close()
		p.tcp.Close()
		running.Wait()
	})
	t.explain("what "+name+" sent", func() string { return cmp.Or(strings.Join(p.sent, "\n"), "nothing") })
	t.explain("what "+name+" received", p.transcript)
	return p
}

func (p *peer) addr() []byte {
	a := netip.MustParseAddr(p.ip).As4()
	return a[:]
}

// self returns the entry of the peer in a push/pull.
func (p *peer) self(incarnation uint32) nodeState {
	return nodeState{Name: p.name, Addr: p.addr(), Port: 7946, Meta: tags(nil), Incarnation: incarnation, State: stateAlive, Vsn: versions}
}

// alive sends an alive message about the peer.
func (p *peer) alive(incarnation uint32) alive {
	return alive{Incarnation: incarnation, Node: p.name, Addr: p.addr(), Port: 7946, Meta: tags(nil), Vsn: versions}
}

// ping returns a ping that the agent acks to the address of the peer.
func (p *peer) ping(a *agentProc, seq uint32) []byte {
	m := ping{SeqNo: seq, Node: a.Node, SourceAddr: p.addr(), SourcePort: 7946}
	if a.Node != "shared" { // a lone agent may join a sender with a name
		m.SourceNode = p.name
	}
	return message(typePing, m)
}

// send sends messages in a packet with the wrappers of the peer.
func (p *peer) send(a *agentProc, messages ...[]byte) { p.raw(a, p.packet(messages...)) }

// raw sends a datagram without wrappers.
func (p *peer) raw(a *agentProc, datagram []byte) {
	to := net.UDPAddrFromAddrPort(netip.MustParseAddrPort(a.gossip()))
	p.sent = append(p.sent, p.describePacket(datagram))
	_, err := p.udp.WriteTo(datagram, to)
	p.t.must(err, "send a packet")
}

// listenAt makes the peer receive packets at another address without replying. It returns the
// address. A broadcast is sent only a few times, to random members. A check that waits for one must
// listen on all addresses.
func (p *peer) listenAt(ip string) string {
	conn, err := net.ListenPacket("udp", ip+":7946")
	p.t.must(err, "open a packet socket")
	var running sync.WaitGroup
	running.Go(func() { p.readPackets(conn, false) })
	p.t.cleanup(func() {
		conn.Close()
		running.Wait()
	})
	return ip
}

func (p *peer) readPackets(conn net.PacketConn, answering bool) {
	b := make([]byte, 65536)
	for {
		n, from, err := conn.ReadFrom(b)
		if err != nil {
			return
		}
		messages, err := p.unwrap(append([]byte(nil), b[:n]...))
		p.mu.Lock()
		if err != nil {
			p.errs = append(p.errs, fmt.Sprintf("%v: %x", err, b[:n]))
		}
		p.seen = append(p.seen, messages...)
		silent := p.silent || !answering
		p.mu.Unlock()
		for _, m := range messages {
			if m.kind == typePing && !silent {
				p.acknowledge(m, from)
			}
		}
	}
}

func (p *peer) acknowledge(m received, from net.Addr) {
	p.mu.Lock()
	payload, digest, anyName := p.payload, p.digest, p.anyName
	p.mu.Unlock()
	if q := decodeAs[ping](m.body); q.Node == p.name || q.Node == "" || anyName {
		// An error means that the socket is closing.
		_, _ = p.udp.WriteTo(p.packet(message(typeAck, ack{q.SeqNo, payload, digest})), from)
	}
}

// setSilent stops or resumes replying.
func (p *peer) setSilent(packets, streams bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silent, p.deaf = packets, streams
}

// undecodable returns the number of packets that could not be decoded.
func (p *peer) undecodable() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.errs)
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

// noMatch is what a peer has seen after a wait in vain. The evidence has its transcript.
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

// never fails the check if a matching message was received.
func (p *peer) never(expected string, accept func(received) bool) {
	for _, m := range p.since(0) {
		p.t.expect(!accept(m), expected, m)
	}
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

// transcript lists the messages that the peer has received.
func (p *peer) transcript() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var b strings.Builder
	for _, m := range p.seen {
		fmt.Fprintf(&b, "packet%s: %s\n", describeLayers(m.layers), show(m))
	}
	for _, s := range p.streams {
		fmt.Fprintf(&b, "stream%s: %s\n", describeLayers(s.layers), show(s))
	}
	for _, text := range p.invalid {
		fmt.Fprintf(&b, "invalid stream: %s\n", text)
	}
	for _, e := range p.errs {
		fmt.Fprintf(&b, "cannot be opened: %.300s\n", e)
	}
	if b.Len() == 0 {
		return "nothing"
	}
	return b.String()
}
