package msgpack

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
)

// DepthMax is the maximum nesting depth of containers, as in HashiCorp Serf.
const DepthMax = 1024

// Errors of the Reader. Compare them with errors.Is.
var (
	// ErrShort means that the input ends within a value, or a declared length exceeds the rest.
	ErrShort = errors.New("input too short")
	// ErrType means that a value does not have the requested type.
	ErrType = errors.New("wrong type")
	// ErrRange means that an integer is out of range.
	ErrRange = errors.New("value out of range")
	// ErrDepth means that containers are nested deeper than DepthMax.
	ErrDepth = errors.New("nested too deeply")
	// ErrReserved means that the input contains the unused byte c1.
	ErrReserved = errors.New("reserved byte c1")
)

// Reader reads values from a byte slice. After an error, its position is undefined and it must not
// be used any more.
type Reader struct {
	b   []byte
	off int
}

// NewReader returns a Reader for b, which it keeps.
func NewReader(b []byte) Reader { return Reader{b: b} }

// Offset returns the number of bytes read.
func (r *Reader) Offset() int { return r.off }

// Rest returns the unread bytes.
func (r *Reader) Rest() []byte { return r.b[r.off:] }

// Pass skips the encoded value p if it is next, and reports whether it was.
func (r *Reader) Pass(p []byte) bool {
	if !bytes.HasPrefix(r.b[r.off:], p) {
		return false
	}
	r.off += len(p)
	return true
}

// Peek returns the next byte without reading it, or ErrShort.
func (r *Reader) Peek() (byte, error) {
	if r.off >= len(r.b) {
		return 0, ErrShort
	}
	return r.b[r.off], nil
}

// IsNil skips a nil value if it is next, and reports whether it was.
func (r *Reader) IsNil() bool {
	if r.off < len(r.b) && r.b[r.off] == 0xc0 {
		r.off++
		return true
	}
	return false
}

// Byte reads a single byte.
func (r *Reader) Byte() (byte, error) {
	if r.off >= len(r.b) {
		return 0, ErrShort
	}
	c := r.b[r.off]
	r.off++
	return c, nil
}

// take reads n bytes. n is a declared length and may exceed the input.
func (r *Reader) take(n uint64) ([]byte, error) {
	if n > uint64(len(r.b)-r.off) {
		return nil, ErrShort
	}
	p := r.b[r.off : r.off+int(n) : r.off+int(n)]
	r.off += int(n)
	return p, nil
}

// uint reads a big-endian integer of 1, 2, 4 or 8 bytes.
func (r *Reader) uint(n int) (uint64, error) {
	p, err := r.take(uint64(n))
	if err != nil {
		return 0, err
	}
	switch n {
	case 1:
		return uint64(p[0]), nil
	case 2:
		return uint64(binary.BigEndian.Uint16(p)), nil
	case 4:
		return uint64(binary.BigEndian.Uint32(p)), nil
	}
	return binary.BigEndian.Uint64(p), nil
}

// Container reads the header of a map or array and returns its length in pairs or elements. Nil is
// an empty map.
func (r *Reader) Container() (n int, isMap bool, err error) {
	c, err := r.Byte()
	if err != nil {
		return 0, false, err
	}
	var u uint64
	switch {
	case c == 0xc0:
		return 0, true, nil
	case c&0xf0 == 0x80:
		return int(c & 0x0f), true, nil
	case c&0xf0 == 0x90:
		return int(c & 0x0f), false, nil
	case c == 0xde:
		u, err = r.uint(2)
		return length(u), true, err
	case c == 0xdf:
		u, err = r.uint(4)
		return length(u), true, err
	case c == 0xdc:
		u, err = r.uint(2)
		return length(u), false, err
	case c == 0xdd:
		u, err = r.uint(4)
		return length(u), false, err
	case c == 0xc1:
		return 0, false, ErrReserved
	}
	return 0, false, ErrType
}

// Map reads the header of a map and returns its length in pairs. Nil is an empty map.
func (r *Reader) Map() (pairs int, err error) {
	n, isMap, err := r.Container()
	if err == nil && !isMap {
		err = ErrType
	}
	return n, err
}

// Array reads the header of an array and returns its length. Nil is an empty array.
func (r *Reader) Array() (elements int, err error) {
	if r.IsNil() {
		return 0, nil
	}
	n, isMap, err := r.Container()
	if err == nil && isMap {
		err = ErrType
	}
	return n, err
}

// length returns u as an int, or the largest int if it does not fit.
func length(u uint64) int { return int(min(u, math.MaxInt)) }

// Bytes reads a byte string. Raw, str and bin values are slices of the input, and an array of
// integers 0..255 is copied. Nil returns nil, and an empty value returns a non-nil slice.
func (r *Reader) Bytes() ([]byte, error) {
	c, err := r.Byte()
	if err != nil {
		return nil, err
	}
	var n uint64
	switch {
	case c&0xe0 == 0xa0:
		n = uint64(c & 0x1f)
	case c == 0xc0:
		return nil, nil
	case c == 0xd9, c == 0xc4:
		n, err = r.uint(1)
	case c == 0xda, c == 0xc5:
		n, err = r.uint(2)
	case c == 0xdb, c == 0xc6:
		n, err = r.uint(4)
	case c&0xf0 == 0x90, c == 0xdc, c == 0xdd:
		r.off--
		return r.byteArray()
	case c == 0xc1:
		return nil, ErrReserved
	default:
		return nil, ErrType
	}
	if err != nil {
		return nil, err
	}
	return r.take(n)
}

func (r *Reader) byteArray() ([]byte, error) {
	n, _, err := r.Container()
	if err != nil {
		return nil, err
	}
	if n > len(r.b)-r.off {
		return nil, ErrShort
	}
	p := make([]byte, n)
	for i := range p {
		u, err := r.Uint(math.MaxUint8)
		if err != nil {
			return nil, err
		}
		p[i] = byte(u)
	}
	return p, nil
}

// Uint reads an unsigned integer of any format up to max. Nil returns 0.
func (r *Reader) Uint(max uint64) (uint64, error) {
	u, negative, err := r.integer()
	switch {
	case err != nil:
		return 0, err
	case negative, u > max:
		return 0, ErrRange
	}
	return u, nil
}

// Int reads a signed integer of any format. Nil returns 0. Unsigned values from 2^63 become
// negative, as in HashiCorp Serf.
func (r *Reader) Int() (int64, error) {
	u, _, err := r.integer()
	return int64(u), err
}

// integer returns the bits in two's complement, and whether the value is negative.
func (r *Reader) integer() (bits uint64, negative bool, err error) {
	c, err := r.Byte()
	if err != nil {
		return 0, false, err
	}
	switch {
	case c < 0x80:
		return uint64(c), false, nil
	case c >= 0xe0:
		return uint64(int64(int8(c))), true, nil
	case c == 0xc0:
		return 0, false, nil
	case c >= 0xcc && c <= 0xcf:
		u, err := r.uint(1 << (c - 0xcc))
		return u, false, err
	case c >= 0xd0 && c <= 0xd3:
		n := 1 << (c - 0xd0)
		u, err := r.uint(n)
		if err != nil {
			return 0, false, err
		}
		shift := 64 - 8*n
		v := int64(u<<shift) >> shift
		return uint64(v), v < 0, nil
	case c == 0xc1:
		return 0, false, ErrReserved
	}
	return 0, false, ErrType
}

// Bool reads true, false, nil (false), or the integers 0 and 1.
func (r *Reader) Bool() (bool, error) {
	c, err := r.Byte()
	if err != nil {
		return false, err
	}
	switch c {
	case 0xc2, 0xc0, 0x00:
		return false, nil
	case 0xc3, 0x01:
		return true, nil
	case 0xc1:
		return false, ErrReserved
	}
	return false, ErrType
}

// Float reads a float or any integer. Nil returns 0.
func (r *Reader) Float() (float64, error) {
	c, err := r.Peek()
	if err != nil {
		return 0, err
	}
	switch c {
	case 0xca:
		r.off++
		u, err := r.uint(4)
		return float64(math.Float32frombits(uint32(u))), err
	case 0xcb:
		r.off++
		u, err := r.uint(8)
		return math.Float64frombits(u), err
	}
	u, negative, err := r.integer()
	if negative {
		return float64(int64(u)), err
	}
	return float64(u), err
}

// Skip skips one value of any type.
func (r *Reader) Skip() error {
	start := r.off
	containers := 0
	for due := uint64(1); due > 0; due-- {
		size, children, err := Head(r.b[r.off:])
		if err == ErrReserved {
			r.off++ // the position is behind the byte to blame, as after every other failure
		}
		if err != nil {
			return err
		}
		if size > uint64(len(r.b)-r.off) {
			return ErrShort
		}
		r.off += int(size)
		if children == 0 {
			continue
		}
		due += children
		containers++
		if containers > DepthMax { // only now can they nest too deep
			r.off = start
			return r.skipDeep()
		}
	}
	return nil
}

// skipDeep is like Skip, but checks DepthMax.
func (r *Reader) skipDeep() error {
	var open [DepthMax]uint64
	w := Walk{Due: 1, open: open[:0]}
	done, err := w.Over(r.b, &r.off, len(r.b))
	if err == nil && !done {
		err = ErrShort
	}
	return err
}
