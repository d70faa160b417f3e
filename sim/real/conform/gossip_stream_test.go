//go:build real

package conform

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// longStreamTimeout makes an agent wait for a stream longer than replyTimeout, so that a check does
// not take the timeout for a refusal, and a join succeeds on a busy machine.
const longStreamTimeout = wanProfile

var streamChecks = []check{
	{"11.3", "stream-ping-is-acknowledged", wire, inPings,
		"A ping over a stream is answered by an ack with the same SeqNo.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			r := p.request(a, message(typePing, ping{SeqNo: 99, Node: a.Node}))
			t.equal("type of the reply", r.kind, byte(typeAck))
			t.equal("sequence number", decodeAs[ack](r.body).SeqNo, uint32(99))
		}},
	{"4.3", "stream-acks-have-no-payload", wire, inPings,
		"An ack over a stream has an empty Payload.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			r := p.request(a, message(typePing, ping{SeqNo: 99, Node: a.Node}))
			t.hasFields(r.body, ack{SeqNo: 99})
		}},
	{"11.3", "stream-ping-without-a-name-is-acknowledged", wire, inPings,
		"A ping over a stream with an empty Node gets an ack.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			r := p.request(a, message(typePing, ping{SeqNo: 98}))
			t.equal("sequence number", decodeAs[ack](r.body).SeqNo, uint32(98))
		}},
	{"11.3", "stream-ping-for-another-name-is-closed", wire, inPings,
		"A stream with a ping for another name is closed without a reply.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.expectClose(a, message(typePing, ping{SeqNo: 1, Node: "other"}))
		}},
	{"11.3", "unknown-stream-types-are-closed", wire, inStreams,
		"A stream that has no ping, push/pull or user message is closed without a reply.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			for _, kind := range []byte{typeIndirectPing, typeAck, typeSuspect, typeAlive, typeDead, typeCompound, typeNack, typeCRC, typeErr, 77} {
				p.expectClose(a, []byte{kind, 0x80})
			}
		}},
	{"11.3", "a-stream-without-a-byte-is-closed", wire, inStreams,
		"A stream that ends before its first byte is closed without a reply.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.expectCloseAfterEnd(a, nil)
		}},
	{"11.2", "compressed-request", wire, inStreams,
		"A compressed ping over a stream gets an ack.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			r := p.request(a, compress(message(typePing, ping{SeqNo: 97, Node: a.Node})))
			t.equal("sequence number", decodeAs[ack](r.body).SeqNo, uint32(97))
		}},
	{"11.3", "lzw-without-end-code-is-refused", hardening, inStreams,
		"A compressed stream without the LZW end code is answered with an error message.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			c := decodeAs[compressed](compress(message(typePing, ping{SeqNo: 97, Node: a.Node}))[1:])
			c.Buf = c.Buf[:len(c.Buf)-2]
			p.expectErrorReply(a, message(typeCompress, c))
		}},
	{"11.3", "unknown-compression-is-refused", hardening, inStreams,
		"A compressed stream whose Algo is not 0 is answered with an error message.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			c := decodeAs[compressed](compress(message(typePing, ping{SeqNo: 97, Node: a.Node}))[1:])
			c.Algo = 3
			p.expectErrorReply(a, message(typeCompress, c))
		}},
	{"18", "stream-that-inflates-to-nothing-is-refused", hardening, inStreams,
		"A stream that decompresses to nothing is answered with an error message.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.expectErrorReply(a, compress(nil))
		}},
	{"4.9", "user-message-over-a-stream-is-delivered", wire, inStreams,
		"A user event that arrives over a stream, in several parts, is handled like one in a packet.", func(t *trial) {
			a, p := t.cluster(longStreamTimeout)
			m := message(serfUserEvent, userEvent{LTime: 5, Name: "by-stream"})
			p.slowDown()
			t.must(p.write(t.dial(a.gossip()), a.Node, append(message(typeUser, userHeader{len(m)}), m...)), "write a stream")
			t.eventually("a clock for events that has moved", func() (any, bool) {
				clock := a.userState().EventLTime
				return clock, clock > 1
			})
			t.relyOn(eventMovesClock, func() { a.awaitLTime("event_time", 6) })
			p.fence(a, 1)
		}},
	{"4.9", "empty-user-stream-is-harmless", hardening, inStreams,
		"A stream with an empty user message is closed without a reply.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.expectClose(a, message(typeUser, userHeader{0}))
		}},
	{"11.5", "reply-is-a-push-pull", wire, inUserState,
		"The reply to a push/pull ends with a user state, which is Serf message 2.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			r := p.request(a, pushPull(true, serfState(serfStateFields{}), p.self(1)))
			t.equal("type of the reply", r.kind, byte(typePushPull))
			s, err := parseState(r.body)
			t.must(err, "parse")
			t.expect(len(s.user) > 0 && s.user[0] == serfPushPull, "the state of the Serf layer at the end", s.user)
		}},
	{"3.1", "signed-fields-use-signed-forms", dropIn, inEncoding,
		"The signed fields of a push/pull have signed forms, such as d1 00 80 for 128.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			r := p.request(a, pushPull(true, serfState(serfStateFields{}), p.self(1)))
			s, err := parseState(r.body)
			t.must(err, "parse")
			t.equal("bytes of the reply", r.body, pushPull(true, s.user, s.nodes...)[1:])
		}},
	{"11.5", "reply-lists-the-responder", wire, inJoins,
		"The reply to a join lists the agent itself as alive, with its address and port, and also has its departed members and its events.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			s := p.pushPull(a, true, nil, p.self(1))
			n, ok := s.node(a.Node)
			t.expect(ok, "an entry of the agent", s)
			t.equal("state", n.State, stateAlive)
			t.equal("port", n.Port, uint16(7946))
			t.expect(strings.HasSuffix(string(n.Addr), string(netIP(a.ip))), "the agent's address", n.Addr)
			p.addDeparted(a)
			p.store(a, userEvent{LTime: 5, Name: "earlier"})
			s = t.peer("p2").pushPull(a, true, nil)
			n, _ = s.node("left1")
			t.timed(func() { t.equal("state of a member that has left", n.State, stateLeft) })
			t.expect(bytes.Contains(s.user, []byte("earlier")), "a user state with the event", s)
		}},
	{"12.7", "first-incarnation-is-1", wire, inJoins,
		"A new agent lists itself with incarnation 1.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			n, _ := p.pushPull(a, true, nil, p.self(1)).node(a.Node)
			t.equal("incarnation", n.Incarnation, uint32(1))
		}},
	{"4.6", "default-versions", wire, inMessages,
		"By default, the Vsn of an agent is 01 05 02 02 05 05.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			n, _ := p.pushPull(a, true, nil, p.self(1)).node(a.Node)
			t.equal("versions", n.Vsn, versions)
		}},
	{"4.6", "protocol-changes-the-last-version-byte", dropIn, inMessages,
		"With -protocol=4, the last byte of the agent's Vsn is 4.", func(t *trial) {
			a, p := t.agent("-protocol=4"), t.peer("p1")
			n, _ := p.pushPull(a, true, nil, p.self(1)).node(a.Node)
			t.equal("versions", n.Vsn, []byte{1, 5, 2, 2, 5, 4})
		}},
	{"11.5", "reply-precedes-the-merge", wire, inJoins,
		"The reply to a join does not yet list the new member, but the next reply does.", func(t *trial) {
			a, p := t.agent(longStreamTimeout), t.peer("p1")
			s := p.pushPull(a, true, nil, p.self(1))
			_, ok := s.node(p.name)
			t.expect(!ok && len(s.nodes) == 1, "a reply without the new member", s)
			a.awaitStatus(p.name, "alive")
			_, ok = p.pushPull(a, true, nil, p.self(1)).node(p.name)
			t.expect(ok, "the new member in the next reply", ok)
		}},
	{"11.5", "join-is-copied", wire, inJoins,
		"The reply to a push/pull has the same value of Join as the request.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			t.equal("Join", p.pushPull(a, true, nil, p.self(1)).header.Join, true)
			t.equal("Join", p.pushPull(a, false, nil, p.self(1)).header.Join, false)
		}},
	{"11.5", "no-user-part-is-fine", wire, inJoins,
		"A member can join with a push/pull that has no user state.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.pushPull(a, true, nil, p.self(1))
			a.awaitStatus(p.name, "alive")
		}},
	{"11.5", "compressed-push-pull", wire, inStreams,
		"A member can join with a compressed push/pull.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			r := p.request(a, compress(pushPull(true, serfState(serfStateFields{}), p.self(1))))
			t.equal("type of the reply", r.kind, byte(typePushPull))
			a.awaitStatus(p.name, "alive")
		}},
	{"11.5", "port-0-is-the-own-port", dropIn, inEncoding,
		"A member with Port 0 in a push/pull is listed with the agent's own port.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			n := p.self(1)
			n.Port = 0
			p.pushPull(a, true, nil, n)
			a.awaitStatus(p.name, "alive")
			m, _ := a.member(p.name)
			t.equal("port", m.Port, uint16(7946))
		}},
	{"11.3", "negative-node-count-is-closed", hardening, inStreamLimits,
		"A push/pull with a negative number of Nodes is closed without a reply.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.expectClose(a, message(typePushPull, pushPullHeader{Nodes: -1, Join: true}))
			p.fence(a, 1)
		}},
	{"11.5", "huge-node-count-is-closed", hardening, inStreamLimits,
		"A push/pull with more than 1,048,576 Nodes is closed without a reply.", func(t *trial) {
			a, p := t.agent(longStreamTimeout), t.peer("p1")
			p.expectClose(a, message(typePushPull, pushPullHeader{Nodes: 1048577, Join: true}))
			p.fence(a, 1)
		}},
	{"11.5", "huge-user-state-is-closed", hardening, inStreamLimits,
		"A push/pull with a UserStateLen above 20 MiB is closed without a reply.", func(t *trial) {
			a, p := t.agent(longStreamTimeout), t.peer("p1")
			p.expectClose(a, append(message(typePushPull, pushPullHeader{UserStateLen: 20971521, Join: true}), 0))
			p.fence(a, 1)
		}},
	{"11.3", "truncated-push-pull-is-closed", hardening, inStreams,
		"A push/pull that ends early is closed without a reply.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			m := pushPull(true, nil, p.self(1))
			p.expectCloseAfterEnd(a, m[:len(m)-5])
		}},
	{"11.3", "undecodable-push-pull-is-closed", hardening, inStreams,
		"A push/pull with an invalid header is closed without a reply.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			p.expectClose(a, []byte{typePushPull, 0xc1})
		}},
	{"11.7", "incompatible-versions-are-refused", wire, inPushPull,
		"A peer that speaks only later versions of the gossip protocol does not become a member.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			n := p.self(1)
			n.Vsn = []byte{6, 7, 6, 2, 5, 5}
			p.pushPull(a, true, nil, n)
			q := t.peer("p2")
			q.joinFirst(a)
			_, listed := a.member(p.name)
			t.expect(!listed, "the incompatible peer is not a member", a.members())
		}},
	{"11.7", "incompatible-serf-versions-are-refused", wire, inPushPull,
		"A peer that speaks only later versions of Serf's protocol does not become a member.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			n := p.self(1)
			n.Vsn = []byte{1, 5, 2, 6, 7, 6}
			p.pushPull(a, true, nil, n)
			q := t.peer("p2")
			q.joinFirst(a)
			_, listed := a.member(p.name)
			t.expect(!listed, "the incompatible peer is not a member", a.members())
		}},
	{"11.4", "joiner-sends-its-state", wire, inJoins,
		"An agent with -join sends a push/pull with Join true and its own entry, and adds the members of the reply.", func(t *trial) {
			p := t.peer("p1")
			a := t.agent(longStreamTimeout, "-join="+p.ip+":7946")
			s, err := parseState(p.awaitStream("a push/pull", isStream(typePushPull)).body)
			t.must(err, "parse")
			t.equal("Join", s.header.Join, true)
			_, ok := s.node(a.Node)
			t.expect(ok, "an entry of the agent", s.nodes)
			a.awaitStatus(p.name, "alive")
		}},
	{"11.4", "restarted-joiner-refutes-its-past", wire, inPushPull,
		"If the reply to its join lists the agent as left, as after a restart, it refutes that with a newer incarnation and a newer join intent.", func(t *trial) {
			p := t.peer("p1")
			// The form of its address is the agent's choice, so the reply takes it from the
			// request.
			past := serfState(serfStateFields{LTime: 41, StatusLTimes: map[string]uint64{"n1": 40}, LeftMembers: []string{"n1"}})
			p.follow(script{onStream: func(r streamRequest, conn net.Conn) bool {
				s, _ := parseState(r.body) // a ping has no members
				own, isListed := s.node("n1")
				if !isListed || !s.header.Join {
					return false
				}
				own.Incarnation, own.State = 7, stateLeft
				// The agent may have hung up.
				_ = p.write(conn, "n1", pushPull(true, past, own, p.self(1)))
				return true
			}})
			a := t.agent(longStreamTimeout, "-join="+p.ip+":7946")
			p.await("alive about n1 with incarnation 8", isAliveAt(a.Node, 8))
			p.await("a join intent of n1 after the time 41", serfIs(serfJoin, func(i joinIntent) bool { return i.Node == a.Node && i.LTime > 41 }))
		}},
	{"11.5", "large-tables-are-complete", wire, inJoins,
		"After a push/pull with 5,000 members, the agent's reply lists each of them, in its table and in StatusLTimes.", func(t *trial) {
			a, p := t.cluster(longStreamTimeout)
			t.timed(func() { p.mergeCrowd(a, 4998) })
			t.eventually("5000 members in the table and in StatusLTimes", func() (any, bool) {
				s, names := a.table(), map[string]bool{}
				for _, n := range s.nodes {
					names[n.Name] = true
				}
				times := len(a.userState().StatusLTimes)
				return plain(fmt.Sprint(len(names), " and ", times)), len(names) == 5000 && times == 5000
			})
		}},
	{"11.4", "joiner-reads-a-compressed-reply", wire, inJoins,
		"An agent with -join adds the members of a compressed reply.", func(t *trial) {
			p := t.peer("p1")
			p.answerWith(compress(pushPull(true, serfState(serfStateFields{}), p.self(1))))
			t.agent(longStreamTimeout, "-join="+p.ip+":7946").awaitStatus(p.name, "alive")
		}},
	{"11.4", "joiner-waits-for-the-reply", wire, inStreamLimits,
		"With the wan profile, an agent with -join still merges a reply that comes after 3 s.", func(t *trial) {
			p := t.peer("p1")
			p.follow(script{onStream: func(r streamRequest, _ net.Conn) bool {
				if isPushPull(true)(r) {
					time.Sleep(3 * time.Second)
				}
				return false
			}})
			t.timed(func() { t.agent(wanProfile, "-join="+p.ip+":7946").awaitStatus(p.name, "alive") })
		}},
	{"11.4", "error-reply-is-a-remote-error", dropIn, inStreams,
		`If a peer answers with an error message, serf join exits with 1 and prints "remote error" and its text.`, func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.answerWith(message(typeErr, errorReply{"go away"}))
			r := a.cli("join", p.ip)
			t.equal("status of join", r.status, 1)
			t.contains("output of join", r.all(), "go away")
			t.contains("output of join", strings.ToLower(r.all()), "remote error")
		}},
	{"11.4", "other-replies-fail", dropIn, inStreams,
		"If a peer answers a push/pull with an ack, serf join exits with 1.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.answerWith(message(typeAck, ack{SeqNo: 1}))
			t.equal("status of join", a.cli("join", p.ip).status, 1)
		}},
	{"15", "push-pull-repeats", wire, inPushPull,
		"Within three push/pull intervals, the agent starts a push/pull with Join false, its table and its user state, and merges both parts of the reply.", func(t *trial) {
			a, p := t.cluster()
			p.store(a, userEvent{LTime: 5, Name: "known"})
			x := p.silentMember("x", 1).entry(stateAlive)
			missed := serfStateFields{EventLTime: 8, Events: []*eventSlot{{7, []slotEvent{{"missed", nil}}}}}
			p.mu.Lock()
			p.answer = func(r streamRequest) []byte {
				if isPushPull(false)(r) {
					return pushPull(false, serfState(missed), p.self(1), x)
				}
				return p.usualAnswer(r)
			}
			p.mu.Unlock()
			// A reconnect, which has Join true, can come first if acks of the peer were late.
			t.eventuallyIn(3*15*time.Second, "a push/pull from the agent with Join false", func() (any, bool) {
				return plain(noMatch), slices.ContainsFunc(p.streamsSince(0), isPushPull(false))
			})
			// If the reply has missed the stream timeout, the next push/pull brings it.
			t.eventuallyIn(2*15*time.Second+replyTimeout, "the agent adds x from the reply", func() (any, bool) {
				_, listed := a.member("x")
				return plain("no such member"), listed
			})
			a.awaitStored("missed")
			t.eventuallyIn(2*15*time.Second, "a request with both members and the known event", func() (any, bool) {
				return plain(noMatch), slices.ContainsFunc(p.streamsSince(0), func(r streamRequest) bool {
					s, _ := parseState(r.body) // a ping has no members
					return isPushPull(false)(r) && len(s.nodes) >= 2 && bytes.Contains(s.user, []byte("known"))
				})
			})
		}},
	{"15", "push-pulls-go-to-random-members", wire, inPushPull,
		"Among 30 members, the agent does not start each periodic push/pull with the same one.", func(t *trial) {
			a := t.agent()
			peers := t.peers(30)
			t.addPeers(a, peers)
			t.timed(func() { // three random choices can be equal
				t.eventuallyIn(5*15*time.Second, "push/pulls with Join false for two members", func() (any, bool) {
					n := countContacted(peers, nil, isPushPull(false))
					return n, n >= 2
				})
			})
		}},
	{"11.2", "two-compression-layers-are-refused", hardening, inStreams,
		"A ping over a stream that is compressed twice gets no ack.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			r, err := p.exchange(a, compress(compress(message(typePing, ping{SeqNo: 1, Node: a.Node}))))
			t.expect(err != nil || r.kind != typeAck, "no ack", answerText(r, err))
		}},
	{"18", "stream-bomb-is-refused", hardening, inStreamLimits,
		"A stream that decompresses to 41 MiB is answered with an error message, or closed.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			r, err := p.exchange(a, compress(append(message(typePing, ping{SeqNo: 2}), make([]byte, 41<<20)...)))
			t.expect(!isTimeout(err) && (err != nil || r.kind == typeErr), "an error or the end", answerText(r, err))
			p.fence(a, 1)
		}},
}

func isStream(kind byte) func(streamRequest) bool {
	return func(r streamRequest) bool { return r.kind == kind }
}

// isPushPull matches push/pulls with a value of Join.
func isPushPull(join bool) func(streamRequest) bool {
	return func(r streamRequest) bool {
		return r.kind == typePushPull && decodeAs[pushPullHeader](r.body).Join == join
	}
}

// answerWith makes the peer reply to each stream with a message.
func (p *peer) answerWith(m []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answer = func(streamRequest) []byte { return m }
}
