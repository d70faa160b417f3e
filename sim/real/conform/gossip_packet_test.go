//go:build real

package conform

import (
	"encoding/hex"
	"net"
	"slices"
	"strings"
)

func gossipChecks() []check {
	return slices.Concat(packetChecks, toleranceChecks(), wrapperChecks, encryptionChecks(), streamChecks, slowStreamChecks(), stateChecks,
		ownStreamChecks(), addressChecks(), transitionChecks(), failureReportChecks, suspicionChecks, probeChecks, ackChecks,
		helperChecks, disseminationChecks, spreadChecks, formChecks, timingChecks, gossipLogChecks())
}

var packetChecks = []check{
	{"2", "unknown-type-is-dropped", wire, inTransport,
		"A packet with an unknown type gets no error as a reply, and later pings are still answered.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			for _, kind := range []byte{14, 15, 100, 200, 243, 255} {
				p.raw(a, []byte{kind, 0x80})
			}
			p.fence(a, 1)
			p.never("no error reply to a packet", isKind(typeErr))
		}},
	{"2", "stream-types-in-packets-are-dropped", wire, inTransport,
		"A packet with the type of a push/pull, an encrypted stream or an error message is ignored.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			for _, kind := range []byte{typePushPull, typeEncrypt, typeErr} {
				p.raw(a, []byte{kind, 0x80})
			}
			p.fence(a, 1)
			p.never("no error reply to a packet", isKind(typeErr))
		}},
	{"1", "empty-datagram-is-dropped", hardening, inTransport,
		"After a packet of 0 bytes, the agent still answers pings.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.raw(a, nil)
			p.fence(a, 1)
		}},
	{"1", "one-byte-datagrams-are-dropped", hardening, inTransport,
		"After packets that have only a type byte, the agent still answers pings.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			for kind := range 256 {
				p.raw(a, []byte{byte(kind)})
				if kind%32 == 31 { // more could overflow the socket buffer of the shared agent
					p.fence(a, uint32(kind))
				}
			}
		}},
	{"1", "packets-leave-from-the-bound-port", wire, inTransport,
		"An ack is sent from the port on which the agent listens.", func(t *trial) {
			a := t.sharedAgent()
			t.ackAtOwnSocket(a, ping{SeqNo: 5, Node: a.Node})
		}},
	{"4.1", "ack-repeats-seq", wire, inPings,
		"A ping is answered by an ack with the same SeqNo, from 0 to 4294967295, also if an earlier ping had that number.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			for _, seq := range []uint32{0, 1, 127, 128, 255, 256, 65535, 65536, 1<<32 - 1} {
				p.send(a, p.ping(a, seq))
				p.awaitAck(seq)
			}
			for _, sender := range []*peer{p, t.peer("p2")} {
				mark := sender.mark()
				sender.send(a, sender.ping(a, 1))
				sender.awaitSince(mark, "an ack for a number that was used before", isAck(1))
			}
		}},
	{"4.1", "ping-for-another-name-has-no-answer", wire, inPings,
		"A ping whose Node is the name of another member gets no ack, even if one name begins with the other.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			for _, name := range []string{"other", a.Node[:3], a.Node + "2", a.Node + ".example"} {
				p.send(a, message(typePing, ping{SeqNo: 7, Node: name, SourceAddr: p.addr(), SourcePort: 7946, SourceNode: p.name}))
			}
			p.fence(a, 8)
			p.never("no ack to a ping for another name", isAck(7))
		}},
	{"4.1", "departed-members-get-acks", wire, inPings,
		"A member that the agent has as suspect, dead or left still gets acks, and replies to its push/pulls and queries.", func(t *trial) {
			a, p := t.cluster()
			for i, state := range []int{stateSuspect, stateDead, stateLeft} {
				x := t.peer(stateNames[state])
				x.setSilent(true, true)
				p.addInState(a, state, x.alive(1))
				x.fence(a, 1)
				x.ask(a, x.query(5, uint32(i+1), "up"), "the ack of its query", isAckOf)
				x.pushPull(a, true, nil, x.self(1))
			}
		}},
	{"4.1", "names-are-case-sensitive", wire, inPings,
		"A ping whose Node differs from the agent's name only in case gets no ack.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.send(a, message(typePing, ping{SeqNo: 7, Node: strings.ToUpper(a.Node)}))
			p.fence(a, 8)
			p.never("no ack to a ping for another name", isAck(7))
		}},
	{"4.1", "ping-without-a-name-is-answered", wire, inPings,
		"A ping with an empty Node gets an ack.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.send(a, message(typePing, ping{SeqNo: 9}))
			p.awaitAck(9)
		}},
	{"4.1", "ack-goes-to-the-source-fields", wire, inPings,
		"If a ping has SourceAddr and SourcePort, its ack is sent there.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.sendFromOtherPort(a, p.ping(a, 11))
			p.awaitAck(11)
		}},
	{"4.1", "ack-goes-to-the-udp-source", wire, inPings,
		"If a ping has no source fields, its ack is sent to where the packet came from.", func(t *trial) {
			a := t.sharedAgent()
			answer := t.ackAtOwnSocket(a, ping{SeqNo: 12, Node: a.Node})
			t.equal("sequence number", answer.SeqNo, uint32(12))
		}},
	{"4.1", "source-port-0-means-the-udp-source", wire, inPings,
		"If a ping has SourceAddr but no SourcePort, its ack is sent to where the packet came from.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			answer := t.ackAtOwnSocket(a, ping{SeqNo: 13, Node: a.Node, SourceAddr: p.addr()})
			t.equal("sequence number", answer.SeqNo, uint32(13))
		}},
	{"4.3", "ack-bytes", dropIn, inEncoding,
		"An ack has exactly the keys Payload and SeqNo, in this order and in the shortest forms.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.send(a, p.ping(a, 70000))
			m := p.awaitAck(70000)
			t.equal("bytes of the ack", m.body, body(decodeAs[ack](m.body)))
			t.equal("keys", sortedKeys(decodeAs[map[string]any](m.body)), []string{"Payload", "SeqNo"})
		}},
	{"3.1", "seq-uses-the-shortest-unsigned-form", dropIn, inEncoding,
		"The SeqNo of an ack has the shortest unsigned form that holds it.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			for _, c := range []struct {
				seq  uint32
				wire string
			}{{5, "05"}, {200, "ccc8"}, {300, "cd012c"}, {70000, "ce00011170"}} {
				p.send(a, p.ping(a, c.seq))
				m := p.awaitAck(c.seq)
				t.contains("the ack's bytes", hex.EncodeToString(m.body), "a55365714e6f"+c.wire)
			}
		}},
	{"4.9", "empty-user-message-is-harmless", hardening, inSerfMessages,
		"After an empty user message from a non-member, the agent still answers pings.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.send(a, []byte{typeUser})
			p.fence(a, 1)
		}},
	{"5", "every-part-of-a-compound-is-handled", wire, inCompounds,
		"Each of three pings in one compound gets an ack.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.send(a, p.ping(a, 1), p.ping(a, 2), p.ping(a, 3))
			for seq := uint32(1); seq <= 3; seq++ {
				p.awaitAck(seq)
			}
		}},
	{"5", "compound-of-127-parts", wire, inCompounds,
		"The last part of a compound with 127 parts is handled.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			parts := slices.Repeat([][]byte{{typeUser}}, 126)
			p.send(a, append(parts, p.ping(a, 127))...)
			p.awaitAck(127)
		}},
	{"5", "compound-of-128-parts", dropIn, inCompounds,
		"The last part of a compound with 128 parts is handled.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			parts := slices.Repeat([][]byte{{typeUser}}, 127)
			p.send(a, append(parts, p.ping(a, 128))...)
			p.awaitAck(128)
		}},
	{"5", "compound-of-255-parts", dropIn, inCompounds,
		"The last part of a compound with 255 parts is handled.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			parts := slices.Repeat([][]byte{{typeUser}}, 254)
			p.send(a, append(parts, p.ping(a, 255))...)
			p.awaitAck(255)
		}},
	{"5", "compound-of-none-is-a-no-op", hardening, inCompounds,
		"After a compound without parts, the agent still answers pings.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.raw(a, []byte{typeCompound, 0})
			p.fence(a, 1)
		}},
	{"5", "complete-parts-of-a-truncated-compound-count", hardening, inCompounds,
		"If a compound ends within a part, only the parts before it are handled.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			whole := compound(p.ping(a, 1), p.ping(a, 2), p.ping(a, 3))
			p.raw(a, whole[:len(whole)-4])
			p.fence(a, 4)
			p.awaitAck(1)
			p.awaitAck(2)
			p.never("no ack to the part that is cut off", isAck(3))
		}},
	{"5", "compound-without-its-lengths-is-dropped", hardening, inCompounds,
		"A compound that ends within its list of lengths is ignored.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.raw(a, append([]byte{typeCompound, 200}, p.ping(a, 1)...))
			p.fence(a, 2)
			p.never("no ack to a part of a compound without lengths", isAck(1))
		}},
	{"5", "bytes-behind-the-last-part-are-ignored", hardening, inCompounds,
		"Bytes after the last part of a compound are ignored.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.raw(a, append(compound(p.ping(a, 1), p.ping(a, 2)), p.ping(a, 3)...))
			p.awaitAck(1)
			p.awaitAck(2)
			p.fence(a, 4)
			p.never("no ack to what follows the parts", isAck(3))
		}},
	{"5", "an-empty-part-spoils-only-itself", hardening, inCompounds,
		"An empty part of a compound does not affect the other parts.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.raw(a, compound(p.ping(a, 1), nil, p.ping(a, 2)))
			p.awaitAck(1)
			p.awaitAck(2)
		}},
	{"5", "an-unknown-part-spoils-only-itself", wire, inCompounds,
		"A part of a compound with an unknown type does not affect the other parts.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.raw(a, compound(p.ping(a, 1), []byte{99, 1, 2}, p.ping(a, 2)))
			p.awaitAck(1)
			p.awaitAck(2)
		}},
	{"3.2", "an-undecodable-part-spoils-only-itself", hardening, inCompounds,
		"A part of a compound with an invalid body does not affect the other parts.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.raw(a, compound(p.ping(a, 1), []byte{typePing, 0xc1}, p.ping(a, 2)))
			p.awaitAck(1)
			p.awaitAck(2)
		}},
}

// ackAtOwnSocket sends a ping from a new socket, and returns the ack that arrives there. The socket
// only receives packets from the address and port of the agent.
func (t *trial) ackAtOwnSocket(a *agentProc, m ping) ack {
	conn, err := net.Dial("udp", a.gossip())
	t.must(err, "open a socket")
	defer conn.Close()
	p, packet := &peer{t: t, name: conn.LocalAddr().String()}, message(typePing, m)
	p.notePacket(p.name, a.Node, packet)
	_, err = conn.Write(packet)
	t.must(err, "send a packet")
	b := make([]byte, 65536)
	t.must(conn.SetDeadline(timeout()), "set a deadline")
	n, err := conn.Read(b)
	t.expect(err == nil, "an ack at the sending socket, from "+a.gossip(), err)
	p.notePacket(a.Node, p.name, b[:n])
	messages, err := p.unwrap(b[:n])
	t.must(err, "open the answer")
	i := slices.IndexFunc(messages, isKind(typeAck))
	t.expect(i >= 0, "an ack", plain(p.describePacket(b[:n])))
	return decodeAs[ack](messages[i].body)
}

// sendFromOtherPort sends a message from another port of the peer's host.
func (p *peer) sendFromOtherPort(a *agentProc, m []byte) {
	conn, err := net.ListenPacket("udp", p.ip+":0")
	p.t.must(err, "open a second socket")
	defer conn.Close()
	to, err := net.ResolveUDPAddr("udp", a.gossip())
	p.t.must(err, "resolve")
	p.notePacket(conn.LocalAddr().String(), a.Node, m)
	_, err = conn.WriteTo(m, to)
	p.t.must(err, "send a packet")
}
