//go:build real

package conform

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

var probeChecks = []check{
	{"13.3", "members-are-pinged", wire, inDetection,
		"The agent pings each other member again and again.", func(t *trial) {
			a, p, q := t.relayCluster()
			r := t.peer("p3")
			r.join(a)
			for _, member := range []*peer{p, q, r} {
				member.awaitPings(2)
			}
		}},
	{"4.1", "pings-name-recipient-and-sender", wire, inDetection,
		"The ping of a probe has its target as Node, and the agent as SourceNode, SourceAddr and SourcePort.", func(t *trial) {
			a, p := t.cluster()
			m := p.await("a ping", isKind(typePing))
			q := decodeAs[ping](m.body)
			t.equal("Node", q.Node, p.name)
			t.equal("SourceNode", q.SourceNode, a.Node)
			t.equal("SourcePort", q.SourcePort, uint16(7946))
			t.expect(strings.HasSuffix(string(q.SourceAddr), string(netIP(a.ip))), "the agent's address", q.SourceAddr)
		}},
	{"13.3", "probes-have-their-own-sequence-numbers", wire, inDetection,
		"Each probe has a new SeqNo.", func(t *trial) {
			_, p := t.cluster()
			p.awaitPings(3)
		}},
	{"13.1", "probes-do-not-overlap", wire, inDetection,
		"With a probe interval of 1 s, six pings of one member take more than 2 s.", func(t *trial) {
			start := time.Now() // before the first probe
			_, p := t.cluster()
			p.awaitPings(6) // not each is a probe: an agent may also test the TCP port
			took := time.Since(start)
			t.expect(took > 2*time.Second, "six pings of one member in more than 2 s", took)
		}},
	{"13.3", "no-ack-brings-a-stream-ping", wire, inDetection,
		"If a probe gets no ack, the agent repeats its ping over a stream, with the same SeqNo.", func(t *trial) {
			_, p := t.cluster()
			p.setSilent(true, false)
			// An agent may also ping over a stream for other reasons, such as a test of the port.
			probes := map[uint32]bool{}
			p.awaitStream("two pings with the numbers of packet pings", func(r streamRequest) bool {
				if !isStream(typePing)(r) {
					return false
				}
				q := decodeAs[ping](r.body)
				for _, m := range p.since(0) {
					if m.kind == typePing && decodeAs[ping](m.body).SeqNo == q.SeqNo && q.Node == p.name {
						probes[q.SeqNo] = true
					}
				}
				return len(probes) >= 2
			})
		}},
	{"13.3", "a-stream-ack-saves-the-member", wire, inDetection,
		"A member that acks probes only over streams is not suspected.", func(t *trial) {
			a, p := t.cluster()
			p.setSilent(true, false)
			p.expectNoSuspicion(a)
		}},
	{"4.12", "no-stream-ping-below-version-3", wire, inDetection,
		"A member whose highest version is 2 gets no ping over a stream.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.joinWithVersions(a, 1, 2, 2, 2, 5, 5)
			p.setSilent(true, false)
			p.await("suspect", isAbout(typeSuspect, p.name))
			for _, r := range p.streamsSince(0) {
				t.expect(r.kind != typePing, "no ping over a stream", r)
			}
		}},
	{"13.3", "silence-is-suspicion", wire, inDetection,
		"If a probe gets no ack on any path, the agent gossips a suspect message with its own name as From.", func(t *trial) {
			a, p := t.cluster()
			p.setSilent(true, true)
			m := p.await("suspect", p.isAccused(typeSuspect))
			t.hasFields(m.body, failureReport{p.incarnation(), p.name, a.Node})
		}},
	{"13.3", "suspects-are-pinged-with-their-suspicion", dropIn, inChecks,
		"A ping to a suspect shares its packet with the suspect message.", func(t *trial) {
			_, p := t.cluster()
			p.setSilent(true, true)
			p.await("ping and suspect in one packet", func(m received) bool {
				if m.kind != typePing || m.parts < 2 {
					return false
				}
				messages, err := p.unwrap(m.packet)
				return err == nil && slices.ContainsFunc(messages, isAbout(typeSuspect, p.name))
			})
		}},
	{"13.3", "suspects-get-their-suspicion", wire, inChecks,
		"A suspect gets the suspect message about itself, by gossip or with a ping, so that it can refute.", func(t *trial) {
			a, p := t.cluster()
			p.setSilent(true, false)
			p.send(a, message(typeSuspect, failureReport{p.incarnation(), p.name, "reporter"}))
			p.await("suspect about itself", p.isAccused(typeSuspect))
		}},
	{"13.3", "a-refuted-suspicion-ends", wire, inStates,
		"An alive message with a newer incarnation makes a suspect alive again, without a dead message about it.", func(t *trial) {
			a, p, _ := t.relayCluster() // with a third member, p1 has 18 s to refute
			p.setSilent(true, true)
			p.await("suspect", p.isAccused(typeSuspect))
			p.refute(a)
		}},
	{"13.3", "helpers-are-asked", wire, inDetection,
		"If a probe gets no ack, another member gets an indirect ping with the probe's SeqNo, its target and Nack.", func(t *trial) {
			a, p := t.cluster()
			q := t.peer("p2")
			q.join(a)
			p.setSilent(true, true)
			m := q.await("an indirect ping about p1", func(m received) bool {
				return m.kind == typeIndirectPing && decodeAs[indirectPing](m.body).Node == p.name
			})
			i := decodeAs[indirectPing](m.body)
			t.equal("Target", net.IP(i.Target).String(), p.ip)
			t.equal("Port", i.Port, uint16(7946))
			t.equal("Nack", i.Nack, true)
			t.equal("SourceNode", i.SourceNode, a.Node)
			p.await("the ping of the same probe", func(m received) bool {
				return m.kind == typePing && decodeAs[ping](m.body).SeqNo == i.SeqNo
			})
		}},
	{"4.12", "old-helpers-are-not-asked-for-nacks", wire, inIndirect,
		"An indirect ping to a helper whose highest version is 3 has Nack false.", func(t *trial) {
			a, p := t.cluster()
			q := t.peer("p2")
			q.joinWithVersions(a, 1, 3, 2, 2, 5, 5)
			p.setSilent(true, true)
			m := q.await("an indirect ping about p1", isKind(typeIndirectPing))
			t.equal("Nack", decodeAs[indirectPing](m.body).Nack, false)
		}},
	{"13.3", "an-indirect-ack-saves-the-member", wire, inDetection,
		"An ack from a helper ends a probe without a suspicion.", func(t *trial) {
			a, p := t.cluster()
			q := t.peer("p2")
			q.join(a)
			p.setSilent(true, true)
			// On a busy machine the ack may be late; then p1 refutes the suspicion.
			for mark, try := 0, 0; ; try++ {
				t.expect(try < 5, "no suspicion after an indirect ack", plain("a suspicion after each of five"))
				m := q.awaitSince(mark, "an indirect ping about p1", isKind(typeIndirectPing))
				q.send(a, message(typeAck, ack{SeqNo: decodeAs[indirectPing](m.body).SeqNo}))
				mark = q.mark()
				next := q.awaitSince(mark, "an indirect ping or a suspicion about p1", func(m received) bool {
					return m.kind == typeIndirectPing || p.isAccused(typeSuspect)(m)
				})
				if next.kind == typeIndirectPing {
					return
				}
				p.announce(a)
			}
		}},
	{"13.3", "a-stray-ack-is-ignored", wire, inDetection,
		"Acks and nacks with unknown numbers do not end a probe: a member that sends only those is suspected.", func(t *trial) {
			a, p := t.cluster()
			p.setSilent(true, true)
			seq := uint32(1000000)
			t.eventually("a suspect message about p1", func() (any, bool) {
				seq++
				p.send(a, message(typeAck, ack{SeqNo: seq}), message(typeNack, nack{seq}))
				return plain(noMatch), slices.ContainsFunc(p.since(0), p.isAccused(typeSuspect))
			})
		}},
	{"13.6", "failed-probes-cost-health", dropIn, inDetection,
		"After a failed probe without helpers, the health score in the stats is above 0.", func(t *trial) {
			a, p := t.cluster()
			p.setSilent(true, true)
			t.eventually("a health score above 0", func() (any, bool) {
				s := a.stats()["serf"]["health_score"]
				return s, s != "0" && s != ""
			})
		}},
}

// relayCluster starts a cluster in which the agent can run an indirect ping from p1 to p2.
func (t *trial) relayCluster() (a *agentProc, p, target *peer) {
	a, p = t.cluster()
	target = t.peer("p2")
	t.prepare("p2 joins "+a.Node, func() { target.join(a) })
	return a, p, target
}

func (p *peer) indirect(seq uint32, target *peer, nack bool) indirectPing {
	return indirectPing{SeqNo: seq, Target: target.addr(), Port: target.port, Node: target.name, Nack: nack, SourceAddr: p.addr(), SourcePort: p.port, SourceNode: p.name}
}

// pingIndirectly sends indirect pings to the agent until there is an ack. On a busy machine the
// target can exceed the probe timeout of 200 ms, which results in a nack. The sequence number of m
// increases with each attempt.
func (p *peer) pingIndirectly(a *agentProc, m indirectPing) received {
	const triesMax = 20
	for range triesMax {
		p.send(a, message(typeIndirectPing, m))
		answer := p.await("an ack or nack", func(r received) bool {
			return isAck(m.SeqNo)(r) ||
				(r.kind == typeNack && decodeAs[nack](r.body).SeqNo == m.SeqNo)
		})
		if answer.kind == typeAck {
			return answer
		}
		m.SeqNo++
	}
	p.t.failf("expected: an ack\nseen:     %d nacks", triesMax)
	return received{}
}

var helperChecks = []check{
	{"13.4", "indirect-ack-has-the-original-number", wire, inIndirect,
		"If the target acks, a helper sends an ack with the SeqNo of the indirect ping and an empty Payload.", func(t *trial) {
			a, p, target := t.relayCluster()
			m := p.pingIndirectly(a, p.indirect(4242, target, true))
			t.hasFields(m.body, ack{SeqNo: decodeAs[ack](m.body).SeqNo})
		}},
	{"13.4", "the-target-is-pinged-afresh", wire, inIndirect,
		"A helper pings the target with a SeqNo and a SourceNode of its own.", func(t *trial) {
			a, p, target := t.relayCluster()
			p.pingIndirectly(a, p.indirect(4242, target, true))
			target.never("no ping with the requester's number", func(m received) bool {
				return m.kind == typePing && decodeAs[ping](m.body).SeqNo == 4242
			})
			for _, m := range target.since(0) {
				if m.kind == typePing {
					t.equal("SourceNode", decodeAs[ping](m.body).SourceNode, a.Node)
				}
			}
		}},
	{"13.4", "silence-is-a-nack", wire, inIndirect,
		"If the target is silent, a helper answers an indirect ping that has Nack by a nack with its SeqNo.", func(t *trial) {
			a, p, target := t.relayCluster()
			target.setSilent(true, true)
			p.send(a, message(typeIndirectPing, p.indirect(4243, target, true)))
			m := p.await("a nack", isKind(typeNack))
			t.hasFields(m.body, nack{4243})
			p.never("no ack", isAck(4243))
		}},
	{"13.4", "no-nack-unless-requested", wire, inIndirect,
		"A helper sends no nack for an indirect ping that has Nack false.", func(t *trial) {
			a, p, target := t.relayCluster()
			target.setSilent(true, true)
			p.send(a, message(typeIndirectPing, p.indirect(4244, target, false)))
			p.send(a, message(typeIndirectPing, p.indirect(4245, target, true)))
			p.await("the nack that was requested", isKind(typeNack))
			p.never("no nack that was not", func(m received) bool { return m.kind == typeNack && decodeAs[nack](m.body).SeqNo == 4244 })
		}},
	{"4.2", "port-0-is-the-helpers-port", dropIn, inEncoding,
		"For an indirect ping with Port 0, a helper uses its own port number.", func(t *trial) {
			a, p, target := t.relayCluster()
			m := p.indirect(4246, target, true)
			m.Port = 0
			p.pingIndirectly(a, m)
		}},
	{"13.4", "requester-without-source-fields", wire, inIndirect,
		"If an indirect ping has no source fields, the helper sends the ack to where the packet came from.", func(t *trial) {
			a, p, target := t.relayCluster()
			m := p.indirect(4247, target, true)
			m.SourceAddr, m.SourcePort, m.SourceNode = nil, 0, ""
			p.pingIndirectly(a, m)
		}},
	{"13.4", "wrong-target-name-is-a-nack", wire, inIndirect,
		"A helper uses the Node of the indirect ping, so a target with a different name causes a nack.", func(t *trial) {
			a, p, target := t.relayCluster()
			m := p.indirect(4248, target, true)
			m.Node = "unknown"
			p.send(a, message(typeIndirectPing, m))
			p.await("a nack", isKind(typeNack))
		}},
}

var disseminationChecks = []check{
	{"14.4", "membership-broadcasts-end", wire, inGossip,
		"With the local profile and fewer than ten members, a dead message is sent at most twice.", func(t *trial) {
			a, p := t.cluster()
			x := p.silentMember("x", 1)
			mark := p.mark()
			p.send(a, message(typeAlive, x))
			a.awaitStatus("x", "alive")
			// This replaces what is queued about x.
			p.send(a, message(typeDead, failureReport{1, "x", "x"}))
			p.await("dead about x", isAbout(typeDead, "x"))
			p.letRun(a, 2*time.Second)
			n := 0
			for _, m := range p.since(mark) {
				if isAbout(typeDead, "x")(m) {
					n++
				}
			}
			t.expect(n >= 1 && n <= 2, "one or two transmissions", n)
		}},
	{"14.1", "gossip-comes-within-intervals", wire, inGossip,
		"A new alive message is gossiped on within seconds.", func(t *trial) {
			a, p := t.cluster()
			start := time.Now()
			p.send(a, message(typeAlive, p.silentMember("x", 1)))
			p.await("alive about x", isAbout(typeAlive, "x"))
			took := time.Since(start)
			t.expect(took < replyTimeout/2, "gossip within a few intervals", took)
		}},
	{"14.1", "the-dead-are-gossiped-to", wire, inGossip,
		"A member that has just been marked dead still receives gossip.", func(t *trial) {
			a, p := t.cluster()
			p.setSilent(true, true)
			p.await("its own death", p.isAccused(typeDead))
			p.send(a, user(serfUserEvent, userEvent{LTime: 5, Name: "deploy"}))
			p.await("a later event", isSerf(serfUserEvent))
		}},
	{"10.3", "acks-carry-broadcasts", dropIn, inGossip,
		"Queued broadcasts are added to the packets of pings and acks.", func(t *trial) {
			a, p := t.cluster()
			p.await("a ping or ack in a compound with news", func(m received) bool {
				if (m.kind != typePing && m.kind != typeAck) || m.parts < 2 {
					p.send(a, p.ping(a, 5), message(typeAlive, p.silentMember(fmt.Sprint("x", time.Now().UnixNano()), 1)))
					return false
				}
				return true
			})
		}},
	{"16.4", "leaving-says-dead-from-self", wire, inLeaving,
		"An agent that leaves after SIGINT gossips a dead message with its own name as Node and From.", func(t *trial) {
			a, p := t.cluster()
			p.interrupt(a)
			m := p.await("dead about the agent", isAbout(typeDead, a.Node))
			t.hasFields(m.body, failureReport{1, a.Node, a.Node})
		}},
	{"16.3", "join-takes-a-name-in-front", dropIn, inJoinAddresses,
		"The command serf join accepts an address of the form NAME/HOST:PORT.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			t.equal("status of join", a.cli("join", "p1/"+p.ip+":7946").status, 0)
			a.awaitStatus(p.name, "alive")
		}},
	{"16.3", "join-takes-a-bare-address", dropIn, inJoinAddresses,
		"The command serf join accepts an address without a port.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			t.equal("status of join", a.cli("join", p.ip).status, 0)
			a.awaitStatus(p.name, "alive")
		}},
	{"16.3", "one-success-is-enough", dropIn, inJoin,
		"The command serf join succeeds if it reaches one of two addresses, and counts only that one.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			r := a.cli("join", freeAddress(t)+":1", p.ip)
			t.equal("status of join", r.status, 0)
			t.contains("output", r.stdout, "by contacting 1 nodes")
		}},
	{"16.5", "shutdown-sends-nothing", dropIn, inLeaving,
		"An agent that stops after SIGTERM sends no dead message about itself.", func(t *trial) {
			a, p := t.cluster()
			mark := p.mark()
			a.signal(15)
			a.status()
			for _, m := range p.since(mark) {
				t.expect(!isAbout(typeDead, a.Node)(m), "no dead message", m)
			}
		}},
}

// refute makes a silent peer answer again, and checks that its alive message ends the suspicion.
func (p *peer) refute(a *agentProc) {
	isDead := p.isAccused(typeDead)
	p.setSilent(false, false)
	p.announce(a)
	p.t.eventually(p.name+" is alive in the table, with a newer incarnation", func() (any, bool) {
		n, _ := a.table().node(p.name)
		if n.State == stateSuspect && n.Incarnation == p.incarnation() {
			p.announce(a) // a probe that was in progress has failed
		}
		return n, n.State == stateAlive && n.Incarnation == p.incarnation()
	})
	p.fence(a, 1)
	p.never("no dead message about "+p.name, isDead)
}

// expectNoSuspicion checks that several probes in a row succeed. On a busy machine an ack can be
// late, so the peer refutes a few suspicions.
func (p *peer) expectNoSuspicion(a *agentProc) {
	const triesMax, pingsInARow = 5, 4
	for range triesMax {
		mark, isSuspected, seen := p.mark(), p.isAccused(typeSuspect), map[uint32]bool{}
		var m received
		for len(seen) < pingsInARow && !isSuspected(m) {
			m = p.awaitSince(mark, "another ping", func(m received) bool {
				return isSuspected(m) || (m.kind == typePing && !seen[decodeAs[ping](m.body).SeqNo])
			})
			seen[decodeAs[ping](m.body).SeqNo] = true
		}
		if !isSuspected(m) {
			return
		}
		p.announce(a)
	}
	p.t.failf("expected: no suspect message about %s\nseen:     one in each of %d tries", p.name, triesMax)
}
