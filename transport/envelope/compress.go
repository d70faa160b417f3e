package envelope

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"serf/swim/msgpack"
)

const (
	typeCompress = 9
	algorithmLZW = 0
)

// compressHeader is a compress message up to the length of its data: {"Algo": 0, "Buf": ...}.
const compressHeader = "\x09\x82\xa4Algo\x00\xa3Buf"

// compress replaces dst[at:] with its compressed form if that is shorter.
func (s *Sealer) compress(dst []byte, at int) []byte {
	text := dst[at:]
	if !s.cfg.Compression || len(text) < s.cfg.CompressBytesMin {
		return dst
	}
	limit := len(text) - 1 - compressOverhead(len(text))
	if limit <= 0 {
		return dst
	}
	// A new broadcast goes to several members in equal packets, which are compressed only once.
	if !bytes.Equal(text, s.packedOf) {
		s.pack(text, limit)
	}
	if len(s.packed) > 0 {
		dst = appendCompress(dst[:at], s.packed)
	}
	if cap(s.packed) > DatagramBytesMax+bitSlack && !s.keepsBuffer {
		s.packed, s.packedOf = nil, nil // do not keep the large buffer of a stream
	}
	return dst
}

// pack compresses text to s.packed, which is empty if the result has more than limit bytes.
func (s *Sealer) pack(text []byte, limit int) {
	out := slices.Grow(s.packed[:0], limit+bitSlack)[:limit+bitSlack]
	n, _ := s.deflater.deflate(out, text)
	s.packed, s.packedOf = out[:n], s.packedOf[:0]
	if len(text) <= smallInputBytes {
		s.packedOf = append(s.packedOf, text...)
	}
}

// KeepBuffer makes s keep its buffer for compression, even if a stream has made it large.
func (s *Sealer) KeepBuffer() { s.keepsBuffer = true }

// appendCompress appends the compress message with the given compressed data.
func appendCompress(dst, packed []byte) []byte {
	dst = msgpack.AppendRaw(append(dst, compressHeader...), len(packed))
	return append(dst, packed...)
}

// compressOverhead returns the maximum number of bytes that appendCompress adds to up to n bytes of
// data.
func compressOverhead(n int) int {
	switch {
	case n < 32:
		return len(compressHeader) + 1
	case n <= math.MaxUint16:
		return len(compressHeader) + 3
	}
	return len(compressHeader) + 5
}

// measuredBytesMin is the length from which the compressed data of a stream is measured before it
// is decompressed. The output then needs one allocation, and no memory if it exceeds the limit.
const measuredBytesMin = 4096

// decompress appends the data of the compress message b, which begins with the type byte, to dst.
// The result has at most limit bytes. truncated means that the message ended too early, as opposed
// to the data in it. decompress returns the errors of inflate, ErrMalformed, ErrAlgorithm, and
// ErrEmpty if there is no data.
func (d *inflater) decompress(dst, b []byte, limit int) (out []byte, truncated bool, err error) {
	packed, err := parseCompress(b[1:])
	if err != nil {
		return dst, errors.Is(err, ErrTruncated), err
	}
	if dst == nil && len(packed) > measuredBytesMin {
		size, err := d.measure(packed, limit)
		if err != nil {
			return nil, false, err
		}
		dst = make([]byte, 0, size+copyBytes)
	}
	out, err = d.inflate(dst, packed, limit)
	if err == nil && len(out) == len(dst) {
		err = fmt.Errorf("decompressed %w", ErrEmpty)
	}
	return out, false, err
}

var compressFields = []string{"Algo", "Buf"}

// parseCompress returns the compressed data of a compress message. b is a map, or an array of
// algorithm and data.
func parseCompress(b []byte) (packed []byte, err error) {
	var algorithm uint8
	f := msgpack.NewFields(b)
	f.Begin(compressFields)
	for f.More() {
		if f.Name() == "Algo" {
			algorithm = f.Uint8()
		} else {
			packed = f.Bytes()
		}
	}
	err = msgpackError(f.Fault())
	if err == nil && algorithm != algorithmLZW {
		err = fmt.Errorf("%w %d", ErrAlgorithm, algorithm)
	}
	return packed, err
}
