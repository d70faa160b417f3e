package envelope

import (
	"errors"
	"fmt"

	"serf/swim/msgpack"
)

// Errors of this package, for errors.Is. They are wrapped in a DecodeError. The first five have the
// same text as in HashiCorp Serf, because they are sent to the peer of a stream.
var (
	// ErrEncrypted means that an encrypted stream was received without a configured key.
	ErrEncrypted = errors.New("remote state is encrypted and encryption is not configured")
	// ErrNotEncrypted means that an unencrypted stream was received although a key is configured.
	ErrNotEncrypted = errors.New("encryption is configured but remote state is not encrypted")
	// ErrNoKey means that no key of the keyring can decrypt the data.
	ErrNoKey = errors.New("no installed keys could decrypt the message")
	// ErrAlgorithm means that the compression algorithm is unknown.
	ErrAlgorithm = errors.New("cannot decompress unknown algorithm")
	// ErrKeySize means that a key does not have 16, 24 or 32 bytes.
	ErrKeySize = errors.New("key size must be 16, 24 or 32 bytes")
	// ErrNoPrimary means that NewKeyring was called with keys, but without a primary key.
	ErrNoPrimary = errors.New("keys given without a primary key")
	// ErrTruncated means that the input ended too early.
	ErrTruncated = errors.New("input too short")
	// ErrTooLarge means that the data exceeds a limit of Config or of the format.
	ErrTooLarge = errors.New("larger than limit")
	// ErrEmpty means that a message is missing or empty.
	ErrEmpty = errors.New("message is empty")
	// ErrType means that a message type is unknown or not allowed at this position.
	ErrType = errors.New("unexpected message type")
	// ErrLabel means that the label is malformed, missing, or differs from Config.Label.
	ErrLabel = errors.New("label mismatch")
	// ErrVersion means that the encryption version is unknown or not accepted.
	ErrVersion = errors.New("encryption version not accepted")
	// ErrPadding means that the padding of encryption version 0 is invalid.
	ErrPadding = errors.New("invalid padding")
	// ErrReplay means that the same packet was received before.
	ErrReplay = errors.New("repeated packet")
	// ErrChecksum means that a packet was damaged.
	ErrChecksum = errors.New("checksum mismatch")
	// ErrCompressedData means that compressed data is invalid.
	ErrCompressedData = errors.New("invalid compression code")
	// ErrMalformed means that MessagePack data is malformed.
	ErrMalformed = errors.New("malformed body")
	// ErrLength means that a declared count or length is out of range.
	ErrLength = errors.New("declared length out of range")
)

// errNoNonces reports a mistake in the calling program, so its text is for the programmer.
var errNoNonces = errors.New("a keyring needs nonces: pass NewNonceCounter(seed) to NewSealer, " +
	"with a seed from crypto/rand")

// otherProtocolError is ErrNotEncrypted for data that is not gossip either. It also matches
// ErrType.
type otherProtocolError struct{}

func (otherProtocolError) Error() string   { return ErrNotEncrypted.Error() }
func (otherProtocolError) Unwrap() []error { return []error{ErrNotEncrypted, ErrType} }

// DecodeError reports why an input was rejected, and in which wrapper.
type DecodeError struct {
	// Layer is "packet", "label", "encrypt", "checksum", "compress", "compound" or "stream".
	Layer string
	// Err is an error of this package, or wraps one.
	Err error
}

func (e *DecodeError) Error() string { return "envelope: " + e.Layer + ": " + e.Err.Error() }

func (e *DecodeError) Unwrap() error { return e.Err }

// msgpackError converts an error of package msgpack.
func msgpackError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, msgpack.ErrShort):
		return ErrTruncated
	}
	return fmt.Errorf("%w: %w", ErrMalformed, err)
}
