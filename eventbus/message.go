package eventbus

import (
	"cmp"
	"net/netip"
	"strconv"

	"serf/swim/msgpack"
)

// MessageType is the first byte of a Serf message.
type MessageType uint8

// The message types of this package. TypeVote, TypeKeyRequest and TypeKeyResponse occur only in the
// payload of a query or response.
const (
	TypeUser        MessageType = 3
	TypeQuery       MessageType = 4
	TypeResponse    MessageType = 5
	TypeVote        MessageType = 6
	TypeKeyRequest  MessageType = 7
	TypeKeyResponse MessageType = 8
	TypeRelay       MessageType = 9
)

// Package implements msgpack.MessageKind.
func (MessageType) Package() string { return "eventbus" }

var messageNames = map[MessageType]string{
	TypeUser: "user event", TypeQuery: "query", TypeResponse: "query response", TypeVote: "conflict vote",
	TypeKeyRequest: "key request", TypeKeyResponse: "key response", TypeRelay: "relay", TypeFetch: "fetch",
}

// String returns the name of the message type, for example "user event".
func (t MessageType) String() string {
	return cmp.Or(messageNames[t], "type "+strconv.Itoa(int(t)))
}

// listMax is the maximum number of elements of a list or map in a message. It is more than fit into
// a packet, and prevents a short message from using much memory.
const listMax = 4096

// decoder decodes one message.
type decoder struct{ msgpack.Message[MessageType] }

// open starts to decode b, which must begin with the type byte kind.
func open(b []byte, kind MessageType, names []string) decoder {
	return decoder{msgpack.OpenMessage(b, kind, names)}
}

// list reads the header of a list and returns its length; see msgpack.Fields.List.
func (d *decoder) list() int {
	n := d.List()
	d.checkLength(n)
	return n
}

// checkLength fails if a list or map of n elements exceeds the rest of the message or listMax.
func (d *decoder) checkLength(n int) {
	switch {
	case n > len(d.R.Rest()): // an element has at least one byte
		d.Fail(msgpack.ErrShort)
	case n > listMax:
		d.Fail(ErrElements)
	}
}

// addrPort returns the zero AddrPort if b is not an address.
func addrPort(b []byte, port uint16) netip.AddrPort {
	a, ok := netip.AddrFromSlice(b)
	if !ok {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(a, port)
}
