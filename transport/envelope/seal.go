package envelope

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// Sealer encodes packets and streams for sending. Its buffers use about 20 KiB after it has
// compressed a packet.
type Sealer struct {
	keepsBuffer bool // see KeepBuffer

	cfg      Config
	nonces   NonceSource
	deflater deflater

	packed    []byte // buffer for compressed data
	packedOf  []byte // the packet whose compressed data is in packed, or empty
	data      []byte // authenticated data of packets: versionXChaCha and the label
	frameData []byte // authenticated data of the last frame; see appendFrameData
}

// NewSealer returns a Sealer. It panics if cfg is not valid.
//
// A Sealer that encrypts needs nonces: pass [NewNonceCounter] with a new seed from crypto/rand. If
// nonces is nil, SealPacket and SealStream return an error whenever they would have to encrypt.
func NewSealer(cfg Config, nonces NonceSource) *Sealer {
	cfg = cfg.mustBeValid()
	if counter, ok := nonces.(*NonceCounter); ok && counter == nil {
		nonces = nil // for example, a variable that is set only if a key is configured
	}
	return &Sealer{cfg: cfg, nonces: nonces, data: packetData(cfg.SentLabel())}
}

// SealPacket appends a packet to dst. body has its messages, concatenated, and sizes their lengths.
// Several messages become a compound message. Set checksum only if the receiver supports gossip
// protocol 5. The packet is compressed if this makes it shorter, and encrypted with the primary key
// of ring, if there is one.
//
// Errors are ErrEmpty, ErrTruncated if sizes do not add up to len(body), and ErrTooLarge for more
// than 255 messages or more than a datagram can hold. Encryption fails if the Sealer has no nonces.
// After an error, SealPacket returns dst unchanged.
func (s *Sealer) SealPacket(dst []byte, ring *Keyring, body []byte, sizes []uint16, checksum bool) ([]byte, error) {
	if err := checkSizes(body, sizes); err != nil {
		return dst, &DecodeError{"packet", err}
	}
	encrypted := s.encrypts(ring)
	if encrypted && s.nonces == nil {
		return dst, &DecodeError{"encrypt", errNoNonces}
	}
	// The headers are reserved by reslicing dst, so Grow must cover all of them. They are filled
	// from the inside out: the checksum covers the compressed body, and encryption covers both.
	start := len(dst)
	dst = slices.Grow(dst, len(body)+2+2*len(sizes)+s.cfg.Overhead(ring))
	dst = appendLabel(dst, s.cfg.SentLabel())
	payloadAt := len(dst)
	if encrypted {
		dst = dst[:payloadAt+sealHeaderBytes(s.cfg.version())]
	}
	textAt := len(dst)
	if checksum {
		dst = dst[:textAt+checksumHeaderBytes]
	}
	bodyAt := len(dst)
	dst = s.compress(appendCompound(dst, body, sizes), bodyAt)
	if checksum {
		putChecksum(dst[textAt:])
	}
	if encrypted {
		dst = s.encrypt(dst, payloadAt, ring, s.data)
	}
	if n := len(dst) - start; n > DatagramBytesMax {
		return dst[:start], tooLarge("packet", n, DatagramBytesMax)
	}
	return dst, nil
}

// SealStream appends everything that one side of a stream sends to dst: the label if it is the
// initiator, and the message. The message is compressed if this makes it shorter, and encrypted
// with the primary key of ring, if there is one.
//
// Errors are ErrEmpty, and ErrTooLarge if a peer would reject the message. Encryption fails if the
// Sealer has no nonces. After an error, SealStream returns dst unchanged.
func (s *Sealer) SealStream(dst []byte, ring *Keyring, message []byte, initiator bool) ([]byte, error) {
	switch {
	case len(message) == 0:
		return dst, &DecodeError{"stream", ErrEmpty}
	case len(message) > s.cfg.StreamBytesMax:
		return dst, tooLarge("stream", len(message), s.cfg.StreamBytesMax)
	case s.encrypts(ring) && s.nonces == nil:
		return dst, &DecodeError{"encrypt", errNoNonces}
	}
	start := len(dst)
	dst = slices.Grow(dst, len(message)+frameHeaderBytes+s.cfg.Overhead(ring))
	if initiator {
		dst = appendLabel(dst, s.cfg.SentLabel())
	}
	if !s.encrypts(ring) {
		bodyAt := len(dst)
		return s.compress(append(dst, message...), bodyAt), nil
	}
	// The header of the frame is authenticated. Its length is therefore computed and written before
	// the text is encrypted.
	frameAt := len(dst)
	payloadAt := frameAt + frameHeaderBytes
	textAt := payloadAt + sealHeaderBytes(s.cfg.version())
	dst = s.compress(append(dst[:textAt], message...), textAt)
	n := encryptedBytes(len(dst)-textAt, s.cfg.version())
	if n > s.cfg.FrameBytesMax {
		return dst[:start], tooLarge("stream", n, s.cfg.FrameBytesMax)
	}
	dst[frameAt] = typeEncrypt
	binary.BigEndian.PutUint32(dst[frameAt+1:], uint32(n))
	s.frameData = appendFrameData(s.frameData[:0], dst[frameAt:payloadAt], s.cfg.SentLabel())
	return s.encrypt(dst, payloadAt, ring, s.frameData), nil
}

func (s *Sealer) encrypts(ring *Keyring) bool { return ring.Len() > 0 && !s.cfg.SendPlaintext }

func tooLarge(layer string, n, limit int) error {
	return &DecodeError{layer, fmt.Errorf("%w (%d > %d bytes)", ErrTooLarge, n, limit)}
}

// packetData returns the authenticated data of packets; see authenticated.
func packetData(label string) []byte { return append([]byte{versionXChaCha}, label...) }
