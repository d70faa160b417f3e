package swim

import (
	"net/netip"

	"serf/broadcast"
)

// Bytes that a packet needs in addition to its messages, and the protocol versions that introduced
// features.
const (
	compoundOverhead   = 2 // type and count
	partOverhead       = 2 // the length of each message
	checksumProtocol   = 5
	nackProtocol       = 4
	streamPingProtocol = 3
)

// endMessage ends the message that was appended to the body of b.
func endMessage(b *broadcast.Batch) {
	size := len(b.Body)
	for _, before := range b.Sizes {
		size -= int(before)
	}
	b.Sizes = append(b.Sizes, uint16(size))
}

// wantsChecksum reports whether a member supports checksums.
func wantsChecksum(info *Info) bool { return info.Versions.ProtocolMax() >= checksumProtocol }

// packetTo adds an empty packet for a member.
func (n *Node) packetTo(info *Info) *Effect {
	e := n.out.packet(info.Addr)
	e.Checksum = wantsChecksum(info)
	return e
}

// sendPing adds a packet that contains a ping. More messages can be appended.
func (n *Node) sendPing(info *Info, sequence uint32, digest []byte) *Effect {
	e := n.packetTo(info)
	e.Batch.Body = n.encodePing(e.Batch.Body, sequence, info.Name, digest)
	endMessage(&e.Batch)
	return e
}

// encodePing appends a ping for the named member.
func (n *Node) encodePing(dst []byte, sequence uint32, name string, digest []byte) []byte {
	return AppendPing(dst, &Ping{
		Sequence: sequence, Node: []byte(name), Source: n.local.addr, SourceNode: n.local.name, Digest: digest,
	})
}

// sendAck adds a packet that contains an ack. When the local member has left, it adds the leave, so
// that departure checks end immediately.
func (n *Node) sendAck(to netip.AddrPort, checksum bool, m *Ack) *Effect {
	e := n.out.packet(to)
	e.Checksum = checksum
	e.Batch.Body = AppendAck(e.Batch.Body, m)
	endMessage(&e.Batch)
	if n.local.leaving {
		e.Batch.Body = AppendDead(e.Batch.Body, &DeadMessage{
			Incarnation: n.table.Get(n.self).incarnation(), Node: n.local.name, From: n.local.name,
		})
		endMessage(&e.Batch)
	}
	return e
}

// addMessage adds a message to a packet, unless it is empty or does not fit.
func (n *Node) addMessage(e *Effect, message []byte) {
	if len(message) > 0 && len(message)+partOverhead <= n.room(e) {
		e.Batch.Body = append(e.Batch.Body, message...)
		endMessage(&e.Batch)
	}
}

// room returns the number of bytes that can be added to a packet.
func (n *Node) room(e *Effect) int {
	return n.cfg.PacketBytesMax - compoundOverhead - len(e.Batch.Body) - partOverhead*e.Batch.Len()
}

// sendNack reports to a requester that its target has not acked.
func (n *Node) sendNack(to netip.AddrPort, sequence uint32) {
	e := n.out.packet(to)
	e.Batch.Body = AppendNack(e.Batch.Body, &Nack{Sequence: sequence})
	endMessage(&e.Batch)
	n.addBroadcasts(e)
}

// newSequence returns a random sequence number that no open ping uses. It cannot be guessed, so
// only a host that received the ping can ack it.
func (n *Node) newSequence() uint32 {
	p := &n.probes.current
	for {
		s := n.rng.Uint32()
		if s != 0 && !(p.open && p.sequence == s) && n.pings.proxied[s] == nil && n.pings.own[s] == nil &&
			n.pings.checks[s] == nil {
			return s
		}
	}
}

// sameHost reports whether a and b have the same IP address, in IPv4 or IPv6 form. Zones are
// ignored: sockets report them, but members do not announce them.
func sameHost(a netip.Addr, b netip.AddrPort) bool {
	return a == b.Addr() || a.Unmap() == b.Addr().Unmap().WithZone("")
}

// unmap returns a with an IPv4 address in its 4-byte form, as sockets need it.
func unmap(a netip.AddrPort) netip.AddrPort {
	if !a.Addr().Is4In6() {
		return a
	}
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}
