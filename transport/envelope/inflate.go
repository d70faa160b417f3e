package envelope

import "encoding/binary"

// inflater decompresses data. The text of each code is already in the output, so an entry is a
// position there, and the table does not need to be cleared.
type inflater struct {
	entries [codeWidthMax]entry
}

// entry is the text of a code: n bytes of the output at position at.
type entry struct{ at, n uint32 }

// copyBytes is the number of bytes that a short copy writes. The output needs as much free space
// after its end.
const copyBytes = 8

// bitReader reads codes from in.
type bitReader struct {
	in []byte
	at uint // in bits
}

// next returns the next code. It returns false at the end of the input. It is short enough to be
// inlined.
func (r *bitReader) next(width uint) (code uint32, ok bool) {
	first, last := r.at/8, (r.at+width-1)/8
	if last >= uint(len(r.in)) {
		return 0, false
	}
	// A code spans two or three bytes. With two, the mask removes the second copy of the last one.
	code = (uint32(r.in[first]) | uint32(r.in[first+1])<<8 | uint32(r.in[last])<<16) >> (r.at % 8)
	r.at += width
	return code & (1<<width - 1), true
}

// inflate decompresses src and appends the result to dst. It ignores data after the end code.
// Errors are ErrTruncated if there is no end code, ErrCompressedData, and ErrTooLarge if the
// result, with the original dst, would exceed limit bytes. After an error, inflate returns dst.
func (d *inflater) inflate(dst, src []byte, limit int) ([]byte, error) {
	in := bitReader{in: src}
	out, at := dst[:cap(dst)], len(dst)
	// next is the highest valid code. Its entry is completed by the code that is read next.
	// deflater.encode counts in the same way, so that both widen the codes at the same point.
	width, next := uint(codeBitsMin), uint32(codeEnd)
	var last entry // the previous code; n is 0 if there is none
	for {
		code, ok := in.next(width)
		if !ok {
			return dst, ErrTruncated
		}
		if code == codeClear {
			width, next, last = codeBitsMin, codeEnd, entry{}
			continue
		}
		if code == codeEnd {
			return out[:at], nil
		}
		if code > next {
			return dst, ErrCompressedData
		}
		if last.n > 0 {
			d.entries[next&codeMax] = entry{last.at, last.n + 1}
		}
		n := 1
		if code > codeEnd {
			n = int(d.entries[code&codeMax].n)
		}
		if at+n+copyBytes > len(out) {
			if at+n > limit {
				return dst, ErrTooLarge
			}
			out = growOutput(out[:at], n, limit)
		}
		if code < codeClear {
			out[at] = byte(code)
		} else {
			d.copy(out, at, code, code == next && last.n > 0)
		}
		last = entry{uint32(at), uint32(n)}
		at += n
		next++
		if next>>width != 0 {
			if width == codeBitsMax { // the table stays full until codeClear
				next, last = codeMax, entry{}
			} else {
				width++
			}
		}
	}
}

// measure returns the length of the result of inflate, or its error, without writing the result.
// Excessively compressed data therefore uses no memory.
//
// It repeats the steps of inflate with lengths only, so a change of the codes must be made in both.
func (d *inflater) measure(src []byte, limit int) (size int, err error) {
	in := bitReader{in: src}
	width, next, last := uint(codeBitsMin), uint32(codeEnd), uint32(0)
	for {
		code, ok := in.next(width)
		switch {
		case !ok:
			return 0, ErrTruncated
		case code == codeClear:
			width, next, last = codeBitsMin, codeEnd, 0
			continue
		case code == codeEnd:
			return size, nil
		case code > next:
			return 0, ErrCompressedData
		}
		if last > 0 {
			d.entries[next&codeMax].n = last + 1
		}
		n := uint32(1)
		if code > codeEnd {
			n = d.entries[code&codeMax].n
		}
		size += int(n)
		if size > limit {
			return 0, ErrTooLarge
		}
		last = n
		next++
		if next>>width != 0 {
			if width == codeBitsMax { // the table stays full until codeClear
				next, last = codeMax, 0
			} else {
				width++
			}
		}
	}
}

// copy writes the text of code to out[at:]. isNext means that code is the entry being created. Its
// text is that of the previous code, followed by its own first byte, which is not in the output
// yet.
func (d *inflater) copy(out []byte, at int, code uint32, isNext bool) {
	e := d.entries[code&codeMax]
	from, n := int(e.at), int(e.n)
	if n <= copyBytes {
		binary.LittleEndian.PutUint64(out[at:], binary.LittleEndian.Uint64(out[from:]))
	} else {
		copy(out[at:at+n], out[from:from+n])
	}
	if isNext {
		out[at+n-1] = out[from]
	}
}

// growOutput returns a copy of out with space for at least n more bytes and a short copy. It
// doubles the length, up to limit.
func growOutput(out []byte, n, limit int) []byte {
	need := len(out) + n
	size := min(max(2*need, outputBytesMin), max(limit, need))
	grown := make([]byte, size+copyBytes)
	copy(grown, out)
	return grown
}

// outputBytesMin is the initial size of the output. It is enough for most packets.
const outputBytesMin = 4096
