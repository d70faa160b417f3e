//go:build real

package conform

import (
	"fmt"
	"slices"
)

// This file checks members on other ports, and the two forms of an IPv4 address.

// expectReached checks that the agent sends to a peer by each field that can have its address. The
// requests come from another peer, so that the agent cannot just reply to their source.
func (t *trial) expectReached(target *peer) {
	a, p := t.cluster()
	target.join(a)
	target.await("a probe", isKind(typePing))
	p.send(a, target.ping(a, 7))
	target.awaitAck(7)
	p.pingIndirectly(a, p.indirect(4242, target, true))
	p.send(a, user(serfQuery, target.query(5, 1, "up")))
	target.await("the ack of its query", isReplyTo(1))
	p.send(a, append(user(serfRelay, relayTo(target)), message(serfResponse, response{LTime: 9, ID: 2, From: p.name})...))
	target.await("the relayed reply", isReplyTo(2))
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
	const reached = " gets probes, acks, indirect pings, replies to its queries and relayed replies."
	return []check{
		{"4.6", "other-ports-are-reached", wire, inMessages,
			"A member on a port other than the agent's" + reached, func(t *trial) {
				t.expectReached(t.open(&peer{name: "p2", ip: freeAddress(t), port: 7947}))
			}},
		{"4.6", "long-addresses-are-reached", wire, inEncoding,
			"A member that sends its IPv4 address in 16 bytes" + reached, func(t *trial) {
				t.expectReached(t.open(&peer{name: "p2", ip: freeAddress(t), port: 7946, long: true}))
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
