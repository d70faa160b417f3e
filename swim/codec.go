package swim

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
		d.FailIn(-1, ErrShort)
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

// Causes of a DecodeError, in addition to those of package msgpack. Compare them with errors.Is.
var (
	// ErrShort means that the input ends within a value, or a declared length exceeds the remaining
	// input.
	ErrShort = msgpack.ErrShort
	// ErrType means that a value has the wrong type for its field, or a message is not of the
	// expected type.
	ErrType = msgpack.ErrType
	// ErrAddress means that an address has neither 4 nor 16 bytes.
	ErrAddress = errors.New("address is neither 4 nor 16 bytes")
	// ErrDeclaredSize means that a declared count or length is negative or above its limit.
	ErrDeclaredSize = errors.New("declared size out of bounds")
)

// DecodeError reports the message and position at which decoding failed, and the cause.
type DecodeError = msgpack.DecodeError[MessageType]
