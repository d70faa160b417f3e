package envelope

import (
	"encoding/binary"
	"hash/crc32"
)

const (
	typeChecksum        = 12
	checksumHeaderBytes = 5
)

// putChecksum writes the checksum header to the first bytes of b. The rest of b is the payload.
func putChecksum(b []byte) {
	b[0] = typeChecksum
	binary.BigEndian.PutUint32(b[1:], crc32.ChecksumIEEE(b[checksumHeaderBytes:]))
}

// cutChecksum verifies and removes a checksum header, if there is one. It returns ErrChecksum, or
// ErrType for an incomplete header.
func cutChecksum(b []byte) ([]byte, error) {
	if len(b) == 0 || b[0] != typeChecksum {
		return b, nil
	}
	if len(b) < checksumHeaderBytes {
		return nil, ErrType
	}
	payload := b[checksumHeaderBytes:]
	if binary.BigEndian.Uint32(b[1:]) != crc32.ChecksumIEEE(payload) {
		return nil, ErrChecksum
	}
	return payload, nil
}

const (
	typeCompound = 7
	// compoundPartsMax is the maximum number of messages, because the count has one byte.
	compoundPartsMax = 255
)

// checkSizes returns ErrEmpty if there are no messages or an empty one, ErrTooLarge if there are
// too many for a compound message, and ErrTruncated if sizes do not add up to len(body).
func checkSizes(body []byte, sizes []uint16) error {
	if len(sizes) == 0 {
		return ErrEmpty
	}
	if len(sizes) > compoundPartsMax {
		return ErrTooLarge
	}
	sum := 0
	for _, n := range sizes {
		if n == 0 {
			return ErrEmpty
		}
		sum += int(n)
	}
	if sum != len(body) {
		return ErrTruncated
	}
	return nil
}

// appendCompound appends the messages in body. A single message has no header. Several messages are
// encoded as
//
//	[7 count:1 size:2 ... messages]
func appendCompound(dst, body []byte, sizes []uint16) []byte {
	if len(sizes) > 1 {
		dst = append(dst, typeCompound, byte(len(sizes)))
		for _, n := range sizes {
			dst = binary.BigEndian.AppendUint16(dst, n)
		}
	}
	return append(dst, body...)
}

// cutCompound splits a compound message, which begins with the type byte, into its sizes and its
// messages. It returns ErrTruncated if the sizes are incomplete. It does not check the length of
// messages.
func cutCompound(b []byte) (sizes, messages []byte, err error) {
	if len(b) < 2 {
		return nil, nil, ErrTruncated
	}
	end := 2 + 2*int(b[1])
	if len(b) < end {
		return nil, nil, ErrTruncated
	}
	return b[2:end], b[end:], nil
}
