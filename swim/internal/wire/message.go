// Package wire has the messages of the gossip protocol, and encodes and decodes them.
//
// It has no state. It does not know when a message is sent, or what follows from it.
package wire

import (
	"net/netip"
	"strconv"

	"serf/swim/internal/table"
)

// MessageType is the first byte of a message.
type MessageType uint8

// Message types of the gossip protocol. Package transport/envelope handles the wrappers: compound
// (7), compressed (9), encrypted (10), checksum (12) and label (244).
const (
	TypePing         MessageType = 0
	TypeIndirectPing MessageType = 1
	TypeAck          MessageType = 2
	TypeSuspect      MessageType = 3
	TypeAlive        MessageType = 4
	TypeDead         MessageType = 5
	TypePushPull     MessageType = 6
	TypeUser         MessageType = 8
	TypeNack         MessageType = 11
	TypeError        MessageType = 13
)

// Package implements msgpack.MessageKind.
func (MessageType) Package() string { return "swim" }

var messageNames = [...]string{
	TypePing: "ping", TypeIndirectPing: "indirect ping", TypeAck: "ack", TypeNack: "nack",
	TypeAlive: "alive", TypeSuspect: "suspect", TypeDead: "dead",
	TypePushPull: "push/pull", TypeUser: "user", TypeError: "error",
}

// String returns the name of the message, such as "indirect ping".
func (t MessageType) String() string {
	if int(t) < len(messageNames) && messageNames[t] != "" {
		return messageNames[t]
	}
	return "type " + strconv.Itoa(int(t))
}

// ParseVersions returns the versions in b, which has six bytes on the wire. Further bytes are
// ignored. If there are fewer, the result is zero, which means unknown.
func ParseVersions(b []byte) table.Versions {
	if len(b) < len(table.Versions{}) {
		return table.Versions{}
	}
	return table.Versions(b[:len(table.Versions{})])
}

// MetaBytesMax is the maximum length of a member's metadata. memberlist has the same limit, and
// terminates the process if its own metadata is longer.
const MetaBytesMax = 512

// State is the content of a push/pull in either direction. It is immutable after it was passed on.
type State struct {
	// Join is true on both sides if the exchange was started by Node.Join.
	Join bool
	// Members contains all members that the sender knows, including itself, in any order.
	Members []table.MemberState
	// User is the state of the application, or empty. It is empty in the effects of a node. To send
	// a user state, copy the State of a Dial or Reply effect, set User in the copy, and encode the
	// copy. The node ignores User in a received State, so the driver passes it to the application.
	User []byte
}

// The following types are the messages of packets. In a decoded message, byte slices are parts of
// the input. Names are byte slices, so that lookups and encoding do not allocate. Addresses keep
// the form (4 or 16 bytes) in which they were sent; the invalid netip.Addr means that there is
// none.

// Ping requests an Ack from Node.
type Ping struct {
	Sequence uint32
	// Node is the name of the target. Members with another name ignore the ping. If it is empty,
	// every receiver acks.
	Node []byte
	// Source is the address for the ack. Without address or port, the ack is sent to the source of
	// the packet.
	Source     netip.AddrPort
	SourceNode []byte
	// Digest requests a digest in the ack; see Digester. It is an extension.
	Digest []byte
}

// IndirectPing requests that the receiver pings Node at Target and forwards the ack.
type IndirectPing struct {
	Sequence   uint32
	Target     netip.AddrPort // port 0: that of the receiver
	Node       []byte
	WantNack   bool
	Source     netip.AddrPort // as in Ping
	SourceNode []byte
}

// Ack confirms the ping with the same Sequence.
type Ack struct {
	Sequence uint32
	// Payload is application data. Nil and empty differ on the wire.
	Payload []byte
	// Digest describes the state of the sender; see Digester. It is an extension.
	Digest []byte
	// Busy asks the receiver of an ack to start no push/pull now. It is an extension.
	Busy bool
}

// Nack reports that the target of an indirect ping has not acked in time.
type Nack struct {
	Sequence uint32
}

// SuspectMessage reports that From suspects Node.
type SuspectMessage struct {
	Incarnation uint32
	Node        []byte
	From        []byte
}

// DeadMessage reports that From declares Node dead. If both are the same, the member leaves.
type DeadMessage struct {
	Incarnation uint32
	Node        []byte
	From        []byte
}

// AliveMessage announces that Node is alive at Addr with Meta.
type AliveMessage struct {
	Incarnation uint32
	Node        []byte
	Addr        netip.AddrPort // port 0: that of the receiver
	// Meta may be longer than MetaBytesMax in an invalid message. Nil and empty differ on the wire.
	Meta []byte
	// Versions has any length, or is nil; see ParseVersions.
	Versions []byte
}

// Bytes that a packet needs in addition to its messages, and the protocol versions that introduced
// features.
const (
	CompoundOverhead   = 2 // type and count
	checksumProtocol   = 5
	NackProtocol       = 4
	StreamPingProtocol = 3
)

// WantsChecksum reports whether a member supports checksums.
func WantsChecksum(info *table.Info) bool { return info.Versions.ProtocolMax() >= checksumProtocol }

// Unmap returns a with an IPv4 address in its 4-byte form, as sockets need it.
func Unmap(a netip.AddrPort) netip.AddrPort {
	if !a.Addr().Is4In6() {
		return a
	}
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

// PortRule completes addresses that have no port.
type PortRule struct {
	Default uint16
	Ignored bool // as in protocol version 1, which has no ports
}

// Received returns a received address with its effective port.
func (p PortRule) Received(a netip.AddrPort) netip.AddrPort {
	if p.Ignored {
		return withPort(a, p.Default)
	}
	return p.Complete(a)
}

// Complete replaces port 0 by the default port.
func (p PortRule) Complete(a netip.AddrPort) netip.AddrPort {
	if a.Port() == 0 {
		return withPort(a, p.Default)
	}
	return a
}
