// Package membertest has what the tests of package membership and of its parts have in common: a
// start time, addresses, a network that sends nothing, and the format of the recorded vectors. Its
// API is not stable.
package membertest

import (
	"net/netip"
	"time"

	"serf/broadcast"
	"serf/swim"
)

// Start is the time at which all tests begin.
var Start = time.Unix(1_000_000, 0).UTC()

// Addr returns the address of host number i.
func Addr(i byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i}), 7946)
}

// Network stands in for the failure detector below the broadcast queues. It has a member to gossip
// to, and keeps what it is given.
type Network struct {
	Queues  []*broadcast.Queue
	Packets []Packet
}

// Packet is a message to one address.
type Packet struct {
	To      netip.AddrPort
	Message []byte
}

func (n *Network) Attach(q *broadcast.Queue)      { n.Queues = append(n.Queues, q) }
func (*Network) RelaysOnce(*broadcast.Queue) bool { return false }
func (*Network) Repaired() bool                   { return false }
func (*Network) HasGossipTarget() bool            { return true }

func (n *Network) SendUser(_ time.Time, to netip.AddrPort, m []byte) error {
	n.Packets = append(n.Packets, Packet{to, m})
	return nil
}

func (*Network) Ping(time.Time, string, netip.AddrPort) error { panic("unexpected ping") }

func (*Network) SendUserStream(time.Time, netip.AddrPort, []byte) (swim.Exchange, error) {
	panic("unexpected stream")
}
