// Package wire encodes and decodes Serf's messages about members: intents, tags, digests,
// comparisons, and the events in push/pulls. It has no state, and knows neither the members nor
// what a message causes.
package wire

import (
	"errors"
	"fmt"

	"serf/eventbus"
	"serf/swim/msgpack"
)

// Causes of a DecodeError, besides those of package msgpack.
var (
	ErrMessageEmpty = errors.New("empty message")
	ErrMessageType  = errors.New("unexpected message type")
)

// elementsMax is the maximum number of list elements and map entries in one message. Otherwise, 20
// MiB of empty ones would be decoded to 1 GiB of structs. The gossip protocol allows as many
// members in one exchange.
const elementsMax = 1 << 20

// DecodeError reports why a message could not be decoded. Compare the cause using errors.Is: it is
// an error of package msgpack, ErrMessageType or ErrMessageEmpty.
type DecodeError struct {
	Message string // such as "leave", "join", "push/pull" or "tags"
	Field   string // name in the encoding; empty for an error outside fields
	Offset  int    // bytes from the start of the message
	Err     error
}

// Error returns a text such as `membership: join: LTime: wrong type at byte 8`.
func (e *DecodeError) Error() string {
	if e.Field == "" {
		return fmt.Sprintf("membership: %s: %v at byte %d", e.Message, e.Err, e.Offset)
	}
	return fmt.Sprintf("membership: %s: %s: %v at byte %d", e.Message, e.Field, e.Err, e.Offset)
}

// Unwrap returns the cause.
func (e *DecodeError) Unwrap() error { return e.Err }

// Decoder decodes one message. Its strings are substrings of one copy of the message, so that the
// names of a push/pull cost one allocation. Strings that are stored for long must be cloned.
type Decoder struct {
	msgpack.Fields
	message  string // name in errors
	bytes    []byte
	copied   string // copy of bytes, once a string was needed
	capacity int    // remaining list elements and map entries
}

// NewDecoder starts to decode the message b, including its type byte. names are the fields of this
// type.
func NewDecoder(message string, kind eventbus.MessageType, b []byte, names []string) Decoder {
	d := Decoder{Fields: msgpack.NewFields(b), message: message, bytes: b, capacity: elementsMax}
	switch t, err := d.R.Peek(); {
	case err != nil:
		d.Fail(ErrMessageEmpty)
	case t != byte(kind):
		d.Fail(ErrMessageType)
	default:
		d.R.Byte()
		d.Begin(names)
	}
	return d
}

// Err returns the first error as a *DecodeError, or nil.
func (d *Decoder) Err() error {
	if d.Fault() == nil {
		return nil
	}
	return &DecodeError{Message: d.message, Field: d.Name(), Offset: d.R.Offset(), Err: d.Fault()}
}

// SharedText decodes a string.
func (d *Decoder) SharedText() string { return d.Substring(d.Bytes()) }

// Substring returns p, which was decoded last, as a string.
func (d *Decoder) Substring(p []byte) string {
	end := d.R.Offset()
	if d.copied == "" {
		d.copied = string(d.bytes)
	}
	// A string encoded as a list of small integers is not part of the message.
	if from := end - len(p); from >= 0 && d.copied[from:end] == string(p) {
		return d.copied[from:end]
	}
	return string(p)
}

// ListLen decodes the header of a list and returns its length; see msgpack.Fields.List.
func (d *Decoder) ListLen() int {
	n := d.List()
	d.Reserve(max(n, 0))
	if d.Fault() != nil {
		return 0
	}
	return n
}

// Reserve fails if the message cannot contain n more elements.
func (d *Decoder) Reserve(n int) {
	if n > len(d.R.Rest()) { // each has at least one byte
		d.Fail(msgpack.ErrShort)
	}
	d.capacity -= n
	if d.capacity < 0 {
		d.Fail(eventbus.ErrElements)
	}
}

// IsMalformed reports whether err means that a message of a known type could not be decoded.
func IsMalformed(err error) bool {
	_, member := errors.AsType[*DecodeError](err)
	_, event := errors.AsType[*eventbus.DecodeError](err)
	return (member && !errors.Is(err, ErrMessageType)) || event
}
