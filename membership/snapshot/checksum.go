package snapshot

import (
	"bytes"
	"fmt"
	"hash/crc32"
)

const (
	// checksumBytes is the maximum length of the lines that one checksum covers, unless a single
	// line is longer.
	checksumBytes = 4 << 10
	// checksumBytesMax is the maximum length that a checksum line may declare. The longest line is
	// shorter.
	checksumBytesMax = 8 << 10
)

// castagnoli returns the table of the checksum. The first call computes it, which takes 0.2 ms.
func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

// AppendChecksummed appends whole lines to dst, with a checksum line after every few KiB.
func AppendChecksummed(dst, lines []byte) []byte {
	for len(lines) > 0 {
		n := blockLen(lines)
		dst = append(dst, lines[:n]...)
		sum := crc32.Checksum(lines[:n], castagnoli())
		dst = fmt.Appendf(dst, "%s%d %08x\n", checksumPrefix, n, sum)
		lines = lines[n:]
	}
	return dst
}

// blockLen returns the length of the lines that the next checksum covers: at least one line.
func blockLen(lines []byte) int {
	if len(lines) <= checksumBytes {
		return len(lines)
	}
	if i := bytes.LastIndexByte(lines[:checksumBytes], '\n'); i >= 0 {
		return i + 1
	}
	return bytes.IndexByte(lines, '\n') + 1
}

// parseChecksum parses the text after checksumPrefix.
func parseChecksum(rest []byte) (n int, sum uint32, ok bool) {
	length, digits, found := bytes.Cut(rest, []byte{' '})
	size, ok := parseUint(length)
	if !found || !ok || size == 0 || size > checksumBytesMax || len(digits) != 8 {
		return 0, 0, false
	}
	for _, c := range digits {
		d := bytes.IndexByte([]byte("0123456789abcdef"), c)
		if d < 0 {
			return 0, 0, false
		}
		sum = sum<<4 | uint32(d)
	}
	return int(size), sum, true
}

// findChecksum returns the start of the first checksum line, or -1.
func findChecksum(lines []byte) int {
	for at := 0; ; at++ {
		i := bytes.IndexByte(lines[at:], '#')
		if i < 0 {
			return -1
		}
		at += i
		if at > 0 && lines[at-1] != '\n' {
			continue
		}
		if _, ok := cut(lines[at:], checksumPrefix); ok {
			return at
		}
	}
}
