package eventbus

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

	"serf/swim/msgpack"
)

// relayProtocolMin is the first gossip protocol version that supports relay messages.
const relayProtocolMin = 5

// AppendRelays appends to dst the members that relay a copy of r: up to r.Relays random, different
// ones. Only alive members that support relay messages are selected, and neither the member named
// self, which sends r, nor the destination. members is the member table. AppendRelays selects none
// if it has no more than r.Relays entries.
//
// A reply is a single packet. The copies get it through if the direct link is broken or loses
// packets.
func AppendRelays(dst []*Member, members []*Member, r *Reply, self string, rng *rand.Rand) []*Member {
	n, first := len(members), len(dst)
	if r.Relay == nil || n < r.Relays+1 {
		return dst
	}
	selectable := func(m *Member) bool {
		return m.canRelay(r, self) && !slices.Contains(dst[first:], m)
	}
	for range r.Relays {
		from := rng.IntN(n) // the search starts at a random member and wraps around
		i := slices.IndexFunc(members[from:], selectable)
		if i < 0 {
			from, i = 0, slices.IndexFunc(members, selectable)
		}
		if i < 0 {
			break
		}
		dst = append(dst, members[from+i])
	}
	return dst
}

// canRelay reports whether m can relay r, which the member named self sends.
//
// A copy through the sender or the destination would use the same link as the direct reply.
func (m *Member) canRelay(r *Reply, self string) bool {
	return m.Status == StatusAlive && m.Versions[1] >= relayProtocolMin &&
		m.Name != self && m.Name != r.Node && !sameAddr(m.Addr, r.To)
}

// sameAddr reports whether a and b are equal. IPv4-mapped IPv6 addresses equal their IPv4 form.
func sameAddr(a, b netip.AddrPort) bool {
	return a.Port() == b.Port() && a.Addr().Unmap() == b.Addr().Unmap()
}

// HandleRelay handles a relay message, which begins with the type byte. It returns the message
// inside and its destination. This member must not become a tool to send arbitrary packets to
// arbitrary hosts: HandleRelay accepts only responses, and only to members.
//
// Errors are of type *DecodeError (for the relay message or the one inside), ErrNotResponse or
// ErrNotMember.
func (q *Queries) HandleRelay(b []byte) (Reply, error) {
	m, err := decodeRelay(b)
	if err != nil {
		q.stats.RelayMalformed++
		return Reply{}, err
	}
	if len(m.Inner) == 0 || MessageType(m.Inner[0]) != TypeResponse {
		q.stats.RelayRefused++
		return Reply{}, fmt.Errorf("eventbus: %w", ErrNotResponse)
	}
	if _, err := DecodeResponse(m.Inner); err != nil {
		q.stats.RelayMalformed++
		return Reply{}, err
	}
	r := Reply{To: m.Dest(), Node: string(m.Node), Message: m.Inner}
	r.Self = q.isSelf(r.Node, r.To)
	if r.Self {
		q.stats.RelayToSelf++
		return r, nil
	}
	if !q.isMember(r.Node, r.To) {
		q.stats.RelayRefused++
		return Reply{}, fmt.Errorf("eventbus: relay: %w: %s %q", ErrNotMember, r.To, r.Node)
	}
	q.stats.RelayPassedOn++
	return r, nil
}

// relayMessage asks its receiver to send Inner to another member. Decoded slices are parts of the
// input.
type relayMessage struct {
	IP    []byte
	Port  int64
	Zone  []byte
	Node  []byte // name of the destination
	Inner []byte // a complete message, which begins with the type byte
}

// Dest returns the destination of Inner, or the zero AddrPort if IP and Port are not an address.
func (m *relayMessage) Dest() netip.AddrPort {
	if m.Port < 0 || m.Port > 0xffff {
		return netip.AddrPort{}
	}
	to := addrPort(m.IP, uint16(m.Port))
	if len(m.Zone) > 0 && to.Addr().Is6() {
		to = netip.AddrPortFrom(to.Addr().WithZone(string(m.Zone)), to.Port())
	}
	return to
}

var (
	relayFields = []string{"DestAddr", "DestName"}
	destFields  = []string{"IP", "Port", "Zone"}
)

// appendRelay appends m with its type byte. Inner follows the map without a length:
//
//	09  map of 2  "DestAddr" map of 3 ("IP" bytes  "Port" i64  "Zone" str)  "DestName" str
//	inner message
//
// The port is encoded as a signed integer, unlike that of a query.
func appendRelay(dst []byte, m *relayMessage) []byte {
	dst = append(dst, byte(TypeRelay), 0x82)
	dst = append(dst, "\xa8DestAddr\x83\xa2IP"...)
	dst = msgpack.AppendBytes(dst, m.IP)
	dst = append(dst, "\xa4Port"...)
	dst = msgpack.AppendInt(dst, m.Port)
	dst = append(dst, "\xa4Zone"...)
	dst = msgpack.AppendRawBytes(dst, m.Zone)
	dst = append(dst, "\xa8DestName"...)
	dst = msgpack.AppendRawBytes(dst, m.Node)
	return append(dst, m.Inner...)
}

// AppendRelayTo appends a relay message that sends inner to the member named node at the address
// to.
func AppendRelayTo(dst []byte, to netip.AddrPort, node string, inner []byte) []byte {
	m := relayMessage{IP: to.Addr().AsSlice(), Port: int64(to.Port()), Node: []byte(node), Inner: inner}
	return appendRelay(dst, &m)
}

// decodeRelay decodes b, which begins with the type byte, but not Inner. Errors are of type
// *DecodeError.
func decodeRelay(b []byte) (relayMessage, error) {
	var m relayMessage
	d := open(b, TypeRelay, relayFields)
	for d.More() {
		switch d.Name() {
		case "DestAddr":
			d.Inner(destFields, func(int) {
				switch d.Name() {
				case "IP":
					m.IP = d.Bytes()
				case "Port":
					m.Port = d.Int()
				case "Zone":
					m.Zone = d.Bytes()
				}
			})
		case "DestName":
			m.Node = d.Bytes()
		}
	}
	if err := d.Err(); err != nil {
		return m, err
	}
	m.Inner = d.R.Rest()
	return m, nil
}
