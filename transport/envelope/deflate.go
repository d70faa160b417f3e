package envelope

import (
	"encoding/binary"
	"math/bits"
)

// The compression is LZW as in GIF, with codes of 9 to 12 bits, least significant bit first. The
// codes 0 to 255 are literal bytes. codeClear resets the table, and codeEnd ends the data. Each
// later code is a table entry: the text of the previous code, followed by the first byte of the
// next one.
const (
	codeClear    = 256
	codeEnd      = 257
	codeMax      = 4095
	codeBitsMin  = 9
	codeBitsMax  = 12
	codeWidthMax = 1 << codeBitsMax
)

const (
	// smallInputBytes is the longest input that fills at most half of the small table.
	smallInputBytes = 2048
	smallSlots      = 4096
	largeSlots      = 4 * smallSlots
)

// hashFactor is 2^32 divided by the golden ratio. With simpler hash functions, some inputs cause
// many collisions, and other hosts choose the data that a member gossips.
const hashFactor = 0x9E3779B1

// deflater compresses data. Its hash tables map a code and the next byte to the code for both. A
// packet uses the small one, which is faster to clear.
type deflater struct {
	// An entry is code<<20 | byte<<12 | code for both. 0 is free, because the code for both is
	// above codeEnd.
	small, large []uint32
}

// bitWriter writes codes to out. It drops codes that do not fit, so callers must check at.
type bitWriter struct {
	out  []byte
	at   int
	bits uint64
	n    uint
}

// deflate compresses src to out and returns the length. It returns false if the result has more
// than len(out)-bitSlack bytes. The result is identical to that of HashiCorp Serf.
func (d *deflater) deflate(out, src []byte) (n int, ok bool) {
	w := bitWriter{out: out}
	w.put(codeClear, codeBitsMin)
	width := uint(codeBitsMin)
	if len(src) > 0 {
		width, ok = d.encode(&w, src)
		if !ok {
			return 0, false
		}
	}
	w.put(codeEnd, width)
	n = w.at + int(w.n+7)/8
	if n > len(out)-bitSlack {
		return 0, false
	}
	binary.LittleEndian.PutUint32(out[w.at:], uint32(w.bits))
	return n, true
}

// bitSlack is the free space that out needs after the longest result, because a flush writes four
// bytes.
const bitSlack = 8

// put writes one code.
func (w *bitWriter) put(code uint32, width uint) {
	w.bits |= uint64(code) << (w.n & 63)
	w.n += width
	if w.n >= 32 {
		w.flush()
	}
}

func (w *bitWriter) flush() {
	if w.at+bitSlack <= len(w.out) {
		binary.LittleEndian.PutUint32(w.out[w.at:], uint32(w.bits))
	}
	w.at += 4
	w.bits >>= 32
	w.n -= 32
}

// encode writes the codes of src, which must not be empty. It returns the width of the end code.
func (d *deflater) encode(w *bitWriter, src []byte) (width uint, ok bool) {
	table := d.table(len(src))
	clear(table)
	mask := uint32(len(table) - 1)
	shift := uint(bits.LeadingZeros32(mask))
	limit := len(w.out) - bitSlack
	width = codeBitsMin
	// next is the code of the latest entry. inflater.inflate counts in the same way, so that both
	// widen the codes at the same point. finish repeats these steps for the last code.
	next := uint32(codeEnd)
	code := uint32(src[0])
scan:
	for _, c := range src[1:] {
		key := code<<8 | uint32(c)
		h := key * hashFactor >> (shift & 31)
		for e := table[h]; e != 0; e = table[h] {
			if e>>codeBitsMax == key {
				code = e & codeMax
				continue scan
			}
			h = (h + 1) & mask
		}
		w.put(code, width)
		code = uint32(c)
		next++
		if next>>width != 0 {
			width++
			if w.at > limit {
				return 0, false
			}
		}
		if next == codeMax {
			w.put(codeClear, width)
			clear(table)
			width, next = codeBitsMin, codeEnd
			if w.at > limit {
				return 0, false
			}
			continue
		}
		table[h] = key<<codeBitsMax | next
	}
	return d.finish(w, code, width, next), true
}

// finish writes the last code. It increments next as if an entry followed, because this determines
// the width of the end code.
func (d *deflater) finish(w *bitWriter, code uint32, width uint, next uint32) uint {
	w.put(code, width)
	next++
	if next>>width != 0 {
		width++
	}
	if next == codeMax {
		w.put(codeClear, width)
		width = codeBitsMin
	}
	return width
}

// table returns the table for an input of n bytes, and allocates it for the first use.
func (d *deflater) table(n int) []uint32 {
	t, slots := &d.small, smallSlots
	if n > smallInputBytes {
		t, slots = &d.large, largeSlots
	}
	if *t == nil {
		*t = make([]uint32, slots)
	}
	return *t
}
