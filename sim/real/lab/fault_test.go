//go:build real

package lab

import (
	"fmt"

	"serf/sim/real/process"
)

// gossip selects the packets to the gossip port in a rule of a firewall.
var gossip = fmt.Sprintf("meta l4proto { tcp, udp } th dport %d", process.GossipPort)

// cut drops all packets between two groups of members.
func cut(a, b []*member) {
	for _, m := range a {
		m.host.DropFrom(hostsOf(b)...)
	}
	for _, m := range b {
		m.host.DropFrom(hostsOf(a)...)
	}
}

// heal removes all network faults.
func heal(members []*member) {
	for _, m := range members {
		m.host.Heal()
	}
}

// silence makes the host of m drop all gossip.
func (m *member) silence() { m.host.Filter("in " + gossip + " drop") }

// reject makes a firewall on the host of m refuse all gossip. It also drops the agent's packets.
func (m *member) reject() {
	m.host.Filter(fmt.Sprintf("out udp sport %d drop", process.GossipPort), "in "+gossip+" reject")
}

// lose makes the host of m drop a percentage of the incoming gossip packets, UDP and TCP.
func (m *member) lose(percent int) {
	drop := fmt.Sprintf("numgen random mod 100 < %d drop", percent)
	m.host.Filter("in "+gossip+" "+drop, fmt.Sprintf("in tcp sport %d %s", process.GossipPort, drop))
}

// readdress gives the host of m an unused address.
func (m *member) readdress() {
	m.lab.moves++
	m.host.Readdress(fmt.Sprintf("10.91.100.%d", m.lab.moves))
}

// translate makes m run behind its host, as in a container. The host forwards the agent's ports and
// replaces the source addresses of its packets.
func (m *member) translate() {
	m.inner = m.host.NewInner()
	m.host.Nft("add table ip nat",
		"add chain ip nat before { type nat hook prerouting priority -100; }",
		"add chain ip nat after { type nat hook postrouting priority 100; }",
		fmt.Sprintf("add rule ip nat before ip daddr %s meta l4proto { tcp, udp } th dport { %d, %d } dnat to %s",
			m.host.Addr, process.GossipPort, process.RPCPort, m.inner.Addr),
		"add rule ip nat after oifname eth0 masquerade")
}
