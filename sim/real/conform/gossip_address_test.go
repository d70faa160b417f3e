//go:build real

package conform

import (
	"fmt"
	"net"
	"slices"
	"strings"
)

// This file checks members on other ports, and the two forms of an IPv4 address.

// expectReached checks that the agent sends to a peer by each field that can have its address. The
// requests come from another peer, so that the agent cannot just reply to their source.
func (t *trial) expectReached(a *agentProc, p, target *peer) {
	defer func() {
		// A message that the peers cannot decrypt is missing, although the agent has sent it.
		if p.key != nil && p.undecodable()+target.undecodable() > 0 {
			t.reliedOn = rule{}
		}
	}()
	target.join(a)
	target.awaitBy(membersAreProbed, "a probe", isKind(typePing))
	p.send(a, target.ping(a, 7))
	t.relyOn(ackGoesToSource, func() { target.awaitAck(7) })
	t.relyOn(helperPassesAck, func() { p.pingIndirectly(a, p.indirect(4242, target, true)) })
	p.send(a, user(serfQuery, target.query(5, 1, "up")))
	target.awaitBy(queryIsAcked, "the ack of its query", isReplyTo(1))
	p.send(a, append(user(serfRelay, relayTo(target)), message(serfResponse, response{LTime: 9, ID: 2, From: p.name})...))
	target.awaitBy(relayIsPassedOn, "the relayed reply", isReplyTo(2))
	lost := target.indirect(4300, p, true)
	lost.Node = "unknown"
	p.send(a, message(typeIndirectPing, lost))
	target.awaitBy(helperSendsNack, "a nack", isNack(4300))
	t.relyOn(newIsGossiped, func() { target.awaitNewEvent(a, p) })
	target.setSilent(true, false)
	var i indirectPing
	t.timed(func() { // failed probes slow the agent down
		t.relyOn(streamPingFollows, func() { target.awaitStream("a ping", isStream(typePing)) })
		i = decodeAs[indirectPing](p.awaitBy(helpersAreAsked, "an indirect ping about "+target.name, isIndirectPingFor(target.name)).body)
	})
	t.relyOn(helpersAreAsked, func() {
		t.equal("Target and Port", fmt.Sprint(net.IP(i.Target), i.Port), fmt.Sprint(net.IP(target.addr()), target.port))
	})
	for _, r := range target.streamsSince(0) {
		t.expect(strings.Contains(r.layers, "encrypt") == (target.key != nil), "streams that are encrypted if the agent has a key", r)
	}
	t.equal("packets that could not be opened", p.undecodable()+target.undecodable(), 0)
}

// expectUpdate announces a member twice, each time with its address in 4 or in 16 bytes. The agent
// must accept both messages. expectUpdate returns the addresses in its table and in its gossip.
func (p *peer) expectUpdate(a *agentProc, name string, firstIsLong, secondIsLong bool) (forms [][]byte) {
	x := p.silentMember(name, 0)
	short := x.Addr
	for _, isLong := range []bool{firstIsLong, secondIsLong} {
		x.Incarnation, x.Addr = x.Incarnation+1, either(isLong, longForm(short), short)
		p.send(a, message(typeAlive, x))
		expected := fmt.Sprintf("has incarnation %d, which came with an address of %d bytes", x.Incarnation, len(x.Addr))
		n := p.awaitEntry(a, name, expected, func(n nodeState) bool { return n.Incarnation == x.Incarnation })
		m := p.await("that alive message about "+name, isAliveAt(name, x.Incarnation))
		forms = append(forms, n.Addr, decodeAs[alive](m.body).Addr)
	}
	return forms
}

func addressChecks() []check {
	const reached = " gets probes on all paths, gossip, acks, nacks, replies to its queries and relayed replies."
	return []check{
		{"4.6", "other-ports-are-reached", wire, inMessages,
			"A member on a port other than the agent's" + reached, func(t *trial) {
				a, p := t.cluster()
				// The port needs all 16 bits, and is above those that Linux assigns.
				t.expectReached(a, p, t.open(&peer{name: "p2", ip: freeAddress(), port: 61946}))
			}},
		{"4.6", "long-addresses-are-reached", wire, inEncoding,
			"A member that sends its IPv4 address in 16 bytes" + reached, func(t *trial) {
				a, p := t.cluster()
				t.expectReached(a, p, t.open(&peer{name: "p2", ip: freeAddress(), port: 7946, long: true}))
			}},
		{"4.6", "unreachable-members-stop-nothing", wire, inEncoding,
			"The agent stores a member with an IPv6 address unchanged, and keeps probing and gossiping although packets to that member or to a closed port fail.", func(t *trial) {
				a, p := t.cluster()
				t.timed(func() { // failed probes slow the agent down
					v6, closed := p.alive(1), p.alive(1)
					v6.Node, v6.Addr = "v6", net.IPv6loopback
					// If this fails, the host has no IPv6, and the port belongs to no other program
					// either.
					if conn, err := net.ListenUDP("udp6", &net.UDPAddr{IP: net.IPv6loopback}); err == nil {
						defer conn.Close()
						v6.Port = conn.LocalAddr().(*net.UDPAddr).AddrPort().Port()
					}
					closed.Node, closed.Addr = "closed", netIP(freeAddress())
					p.send(a, message(typeAlive, v6), message(typeAlive, closed))
					p.awaitEntry(a, "v6", "has the address ::1", func(n nodeState) bool { return slices.Equal(n.Addr, v6.Addr) })
					p.awaitPingsSince(p.mark(), 3)
					p.awaitEntry(a, "closed", "is not alive", func(n nodeState) bool { return n.State != stateAlive })
					p.awaitNewEvent(a, p)
				})
			}},
		// HashiCorp Serf compares addresses byte for byte. That does no harm as long as no member
		// changes the form, so the level wire can require no more than these two checks.
		{"12.2", "long-address-is-no-conflict", wire, inStates,
			"If a member always sends its IPv4 address in 16 bytes, the agent does not take that for a conflict with the 4-byte form.", func(t *trial) {
				a, p := t.cluster(wanProfile)
				p.expectUpdate(a, "x", true, true)
			}},
		{"12.2", "addresses-keep-their-form", wire, inStates,
			"In gossip and push/pulls, the IPv4 address of another member keeps its form of 4 or 16 bytes.", func(t *trial) {
				a, p := t.cluster(wanProfile)
				for _, size := range []int{4, 16} {
					forms := p.expectUpdate(a, fmt.Sprint("x", size), size == 16, size == 16)
					changed := slices.ContainsFunc(forms, func(addr []byte) bool { return len(addr) != size })
					t.expect(!changed, fmt.Sprintf("only addresses of %d bytes", size), plain(fmt.Sprintf("%x", forms)))
				}
			}},
		{"12.2", "changed-address-form-is-no-conflict", hardening, inStates,
			"The agent does not take the 4-byte and the 16-byte form of one address for a conflict, even if a member changes its form.", func(t *trial) {
				a, p := t.cluster(wanProfile)
				p.expectUpdate(a, "x", false, true)
				p.expectUpdate(a, "y", true, false)
			}},
	}
}
