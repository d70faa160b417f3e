package wire

import (
	"errors"
	"net/netip"
	"slices"

	"serf/swim/msgpack"
)

// decoder decodes one message.
type decoder struct{ msgpack.Message[MessageType] }

// openMessage starts to decode b, which begins with its type byte, as a message of the given kind.
func openMessage(b []byte, kind MessageType, names []string) decoder {
	return decoder{msgpack.OpenMessage(b, kind, names)}
}

// limit fails unless n, the value of the named one of fields, is within 0 and max.
func (d *decoder) limit(fields []string, name string, n, max int64) {
	if n < 0 || n > max {
		d.FailIn(slices.Index(fields, name), ErrDeclaredSize)
	}
}

// addr decodes an address of 4 or 16 bytes. Nil and empty return the invalid Addr.
func (d *decoder) addr() netip.Addr {
	b := d.Bytes()
	a, ok := netip.AddrFromSlice(b)
	if !ok && len(b) > 0 {
		d.Fail(ErrAddress)
	}
	return a
}

// tail returns the n ≥ 0 bytes of user data after the last map.
func (d *decoder) tail(n int64) []byte {
	if d.Fault() != nil || n == 0 {
		return nil
	}
	rest := d.R.Rest()
	if n > int64(len(rest)) {
		d.FailIn(-1, msgpack.ErrShort)
		return nil
	}
	return rest[:n:n]
}

// withAddr and withPort replace one part of an address. Messages contain the two parts as separate
// fields in any order.
func withAddr(ap netip.AddrPort, a netip.Addr) netip.AddrPort {
	return netip.AddrPortFrom(a, ap.Port())
}

func withPort(ap netip.AddrPort, port uint16) netip.AddrPort {
	return netip.AddrPortFrom(ap.Addr(), port)
}

// appendAddr appends a in its own form. The invalid Addr is encoded as nil.
func appendAddr(dst []byte, a netip.Addr) []byte {
	switch {
	case a.Is4():
		b := a.As4()
		return append(append(dst, 0xa4), b[:]...)
	case a.IsValid():
		b := a.As16()
		return append(append(dst, 0xb0), b[:]...)
	}
	return append(dst, 0xc0)
}

// Package swim describes these errors.
var (
	ErrAddress      = errors.New("address is neither 4 nor 16 bytes")
	ErrDeclaredSize = errors.New("declared size out of bounds")
)

// DecodeError reports the message and position at which decoding failed, and the cause.
type DecodeError = msgpack.DecodeError[MessageType]

var aliveFields = []string{"Incarnation", "Node", "Addr", "Port", "Meta", "Vsn"}

// AppendAlive appends m, starting with its type byte:
//
//	04  map of 6  "Addr" bytes  "Incarnation" u32  "Meta" bytes  "Node" str  "Port" u16
//	              "Vsn" bytes
func AppendAlive(dst []byte, m *AliveMessage) []byte {
	dst = append(dst, byte(TypeAlive), 0x86)
	dst = append(dst, "\xa4Addr"...)
	dst = appendAddr(dst, m.Addr.Addr())
	dst = append(dst, "\xabIncarnation"...)
	dst = msgpack.AppendUint(dst, uint64(m.Incarnation))
	dst = append(dst, "\xa4Meta"...)
	dst = msgpack.AppendBytes(dst, m.Meta)
	dst = append(dst, "\xa4Node"...)
	dst = msgpack.AppendRawBytes(dst, m.Node)
	dst = append(dst, "\xa4Port"...)
	dst = msgpack.AppendUint(dst, uint64(m.Addr.Port()))
	dst = append(dst, "\xa3Vsn"...)
	return msgpack.AppendBytes(dst, m.Versions)
}

// DecodeAlive decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodeAlive(b []byte) (AliveMessage, error) {
	var m AliveMessage
	d := openMessage(b, TypeAlive, aliveFields)
	for d.More() {
		switch d.Name() {
		case "Incarnation":
			m.Incarnation = d.Uint32()
		case "Node":
			m.Node = d.Bytes()
		case "Addr":
			m.Addr = withAddr(m.Addr, d.addr())
		case "Port":
			m.Addr = withPort(m.Addr, d.Uint16())
		case "Meta":
			m.Meta = d.Bytes()
		case "Vsn":
			m.Versions = d.Bytes()
		}
	}
	return m, d.Err()
}

var suspectFields = []string{"Incarnation", "Node", "From"}

// AppendSuspect appends m, starting with its type byte:
//
//	03  map of 3  "From" str  "Incarnation" u32  "Node" str
func AppendSuspect(dst []byte, m *SuspectMessage) []byte {
	return appendFailureReport(dst, TypeSuspect, m)
}

// AppendDead appends m, starting with its type byte 05. The body has the format of SuspectMessage.
func AppendDead(dst []byte, m *DeadMessage) []byte {
	return appendFailureReport(dst, TypeDead, (*SuspectMessage)(m))
}

// DecodeSuspect decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodeSuspect(b []byte) (SuspectMessage, error) { return decodeFailureReport(b, TypeSuspect) }

// DecodeDead decodes b, starting with its type byte. Errors are of type *DecodeError.
func DecodeDead(b []byte) (DeadMessage, error) {
	m, err := decodeFailureReport(b, TypeDead)
	return DeadMessage(m), err
}

func appendFailureReport(dst []byte, kind MessageType, m *SuspectMessage) []byte {
	dst = append(dst, byte(kind), 0x83)
	dst = append(dst, "\xa4From"...)
	dst = msgpack.AppendRawBytes(dst, m.From)
	dst = append(dst, "\xabIncarnation"...)
	dst = msgpack.AppendUint(dst, uint64(m.Incarnation))
	dst = append(dst, "\xa4Node"...)
	return msgpack.AppendRawBytes(dst, m.Node)
}

func decodeFailureReport(b []byte, kind MessageType) (SuspectMessage, error) {
	var m SuspectMessage
	d := openMessage(b, kind, suspectFields)
	for d.More() {
		switch d.Name() {
		case "Incarnation":
			m.Incarnation = d.Uint32()
		case "Node":
			m.Node = d.Bytes()
		case "From":
			m.From = d.Bytes()
		}
	}
	return m, d.Err()
}
