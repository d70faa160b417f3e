package rpc

import (
	"bufio"
	"fmt"
	"io"
	"slices"

	"serf/swim/msgpack"
)

const (
	// unauthenticatedBytesMax limits a request before authentication, and so the memory that a
	// client without a token can use.
	unauthenticatedBytesMax = 64 << 10
	// requestBytesMax limits a request after authentication.
	requestBytesMax = 1 << 20
	// replyBytesMax limits a reply. A cluster of a million members stays below it.
	replyBytesMax = 512 << 20
	// firstPartBytes is how much is copied before the size of a value is known. Most records fit.
	firstPartBytes = 256
)

// readValue appends the next MessagePack value of r, of at most bytesMax bytes, to dst. It returns
// io.EOF if r ends before the value, io.ErrUnexpectedEOF if r ends inside it, ErrTooLarge as soon
// as a declared length exceeds the limit, and msgpack.ErrReserved for an invalid byte. After an
// error r cannot be used.
func readValue(r *bufio.Reader, dst []byte, bytesMax int) ([]byte, error) {
	v := valueSize{due: 1, bytesMax: uint64(bytesMax)}
	return v.read(r, dst, nil)
}

// read is like readValue. Unless reserve is nil, it is called whenever v has learned more, and can
// wait or reject the value.
func (v *valueSize) read(r *bufio.Reader, dst []byte, reserve func() error) ([]byte, error) {
	start := len(dst)
	for v.due > 0 || v.bytes > uint64(len(dst)-start) {
		received, err := r.Peek(max(1, r.Buffered()))
		if err == io.EOF && len(dst) > start {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return dst, err
		}
		before := len(dst)
		// In a burst, r holds many values. Each would otherwise keep a copy of all that follow.
		dst = append(dst, received[:min(len(received), max(firstPartBytes, before-start))]...)
		if err := v.measure(dst[start:]); err != nil {
			return dst, err
		}
		if reserve != nil {
			if err := reserve(); err != nil {
				return dst, err
			}
			if need := start + int(v.bytes); need > cap(dst) { // append leaves more garbage
				dst = slices.Grow(dst, max(need, min(2*cap(dst), start+int(v.bytesMax)))-len(dst))
			}
		}
		if v.due == 0 && v.bytes < uint64(len(dst)-start) {
			dst = dst[:start+int(v.bytes)] // the rest stays in r
		}
		_, _ = r.Discard(len(dst) - before)
	}
	return dst, nil
}

// valueSize determines the size of a value that has been received in part.
type valueSize struct {
	due      uint64 // values whose headers have not been received
	bytes    uint64 // size of the other ones
	values   uint64 // their number
	bytesMax uint64
}

// measure continues with the headers in b, the received part of the value.
func (v *valueSize) measure(b []byte) error {
	for v.due > 0 && v.bytes < uint64(len(b)) {
		size, children, err := msgpack.Head(b[v.bytes:])
		if err == msgpack.ErrShort {
			return nil
		}
		if err != nil {
			return err
		}
		v.bytes, v.due, v.values = v.bytes+size, v.due+children-1, v.values+1
		if v.bytes+v.due > v.bytesMax { // each value has at least one byte
			return fmt.Errorf("value of more than %d bytes is %w", v.bytesMax, ErrTooLarge)
		}
	}
	return nil
}
