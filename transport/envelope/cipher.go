package envelope

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"

	"golang.org/x/crypto/chacha20poly1305"
)

// Cipher is the encryption algorithm for sending. Members decrypt both, with any key of their
// keyring.
//
// The second cipher is XChaCha20-Poly1305, whose long random nonces do not repeat. Its key is
// derived from the configured key so that two ciphers never share a key. The cipher is configured
// rather than negotiated, because an attacker could steer a negotiation towards the other cipher.
// AES-GCM-SIV would be an alternative, but neither the standard library nor x/crypto provides it.
type Cipher uint8

const (
	// AESGCM is AES in Galois/counter mode, the only cipher of HashiCorp Serf. It uses random
	// nonces of 96 bits, so all members together should encrypt at most 2^32 messages with one key.
	AESGCM Cipher = iota
	// XChaCha20 is XChaCha20-Poly1305. With its nonces of 192 bits, the number of messages for one
	// key has no practical limit.
	XChaCha20
)

// ciphers holds the names for configuration files.
var ciphers = [...]string{AESGCM: "aes-gcm", XChaCha20: "xchacha20-poly1305"}

// ParseCipher returns the Cipher with the given name, "aes-gcm" or "xchacha20-poly1305".
func ParseCipher(name string) (Cipher, error) {
	if c := slices.Index(ciphers[:], name); c >= 0 {
		return Cipher(c), nil
	}
	return 0, fmt.Errorf("unknown cipher %q: want %s or %s", name, ciphers[AESGCM], ciphers[XChaCha20])
}

// String returns the name of c, for ParseCipher.
func (c Cipher) String() string {
	if int(c) < len(ciphers) {
		return ciphers[c]
	}
	return fmt.Sprintf("cipher(%d)", uint8(c))
}

// The first byte of an encrypted payload; see encrypt.
const (
	versionPadded  = 0
	versionAES     = 1
	versionXChaCha = 64
)

// xchachaInfo is the HKDF info for deriving the key of XChaCha20-Poly1305 from a key of the
// keyring. AES uses that key directly.
const xchachaInfo = "serf gossip xchacha20-poly1305"

// ringKey is a key with its ciphers.
type ringKey struct {
	key     []byte
	aes     cipher.AEAD
	xchacha cipher.AEAD
}

// newRingKey copies key. It returns ErrKeySize if the length is invalid.
func newRingKey(key []byte) (ringKey, error) {
	if n := len(key); n != 16 && n != 24 && n != 32 {
		return ringKey{}, ErrKeySize
	}
	k := ringKey{key: bytes.Clone(key)}
	block, err := aes.NewCipher(key)
	if err == nil {
		k.aes, err = cipher.NewGCM(block)
	}
	if err != nil {
		return ringKey{}, err
	}
	derived, err := hkdf.Key(sha256.New, key, nil, xchachaInfo, chacha20poly1305.KeySize)
	if err == nil {
		k.xchacha, err = chacha20poly1305.NewX(derived)
	}
	return k, err
}

// aead returns the cipher for a payload version.
func (k *ringKey) aead(version byte) cipher.AEAD {
	if version == versionXChaCha {
		return k.xchacha
	}
	return k.aes
}

// nonceBytes returns the length of the nonce for a payload version.
func nonceBytes(version byte) int {
	if version == versionXChaCha {
		return chacha20poly1305.NonceSizeX
	}
	return NonceBytes
}

// sealHeaderBytes returns the length of version and nonce.
func sealHeaderBytes(version byte) int { return 1 + nonceBytes(version) }

// sealedBytesMin returns the length of the shortest payload. It is also the maximum number of bytes
// that encryption adds.
func sealedBytesMin(version byte) int {
	n := sealHeaderBytes(version) + tagBytes
	if version == versionPadded {
		n += padBytes
	}
	return n
}

// authenticated returns the additional authenticated data of a payload. data begins with
// versionXChaCha, because only that version authenticates its own number.
func authenticated(version byte, data []byte) []byte {
	if version == versionXChaCha {
		return data
	}
	return data[1:]
}

const (
	// NonceBytes is the length of a nonce for AES-GCM.
	NonceBytes = 12
	// NonceSeedBytes is the length of a nonce for XChaCha20-Poly1305, and of the seed of a
	// NonceCounter.
	NonceSeedBytes = 24
)

// NonceSource generates nonces. All members of a cluster must never use the same nonce twice with
// the same key.
type NonceSource interface {
	// NextNonce writes the next nonce to dst, which has NonceBytes or NonceSeedBytes.
	NextNonce(dst []byte)
}

// NonceCounter is a NonceSource that counts up from a random start, in random steps. It is safer
// than random nonces: the risk of a repetition grows with the number of counters, not of messages.
//
// Because of the random steps, other hosts with the key cannot predict the next nonces. Otherwise
// they could send the same encrypted packet before this sender does, whose own packet would then be
// rejected as a replay.
//
// A NonceCounter is not safe for concurrent use.
type NonceCounter struct {
	prefix  [NonceSeedBytes - 8]byte
	counter uint64
	steps   rand.ChaCha8
}

var _ NonceSource = (*NonceCounter)(nil)

// nonceStepBits limits the steps of a NonceCounter. 2^48 messages use half of its range.
const nonceStepBits = 16

// NewNonceCounter returns a NonceCounter. Each counter needs a new random seed. The nonces do not
// reveal it.
func NewNonceCounter(seed [NonceSeedBytes]byte) *NonceCounter {
	h := sha512.Sum512(seed[:])
	c := &NonceCounter{counter: binary.BigEndian.Uint64(h[NonceSeedBytes-8:])}
	copy(c.prefix[:], h[:])
	c.steps.Seed([32]byte(h[NonceSeedBytes:]))
	return c
}

// NextNonce implements NonceSource. The last eight bytes of a nonce are the counter. They follow as
// many bytes of the prefix as the length of the nonce allows.
func (c *NonceCounter) NextNonce(dst []byte) {
	at := len(dst) - 8
	copy(dst[:at], c.prefix[:])
	binary.BigEndian.PutUint64(dst[at:], c.counter)
	c.counter += 1 + c.steps.Uint64()>>(64-nonceStepBits)
}
