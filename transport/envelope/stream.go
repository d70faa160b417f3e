package envelope

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"serf/swim/msgpack"
)

// typeEncrypt is the type byte of an encrypted frame.
const typeEncrypt = 10

// frameHeaderBytes is the length of the header of an encrypted frame: type and length.
const frameHeaderBytes = 5

// stage is what a Scanner reads next.
type stage uint8

const (
	stageLabel stage = iota // the label
	stageType               // the type byte, and the length of a frame
	stageFrame              // the data of an encrypted frame
	stageBody               // the values of an unencrypted message
	stageDone               // nothing: the message is complete
)

// Scanner reads the message of one direction of a stream. An unencrypted message has no length, so
// the Scanner parses it to find its end. It never blocks, and is not safe for concurrent use.
//
// Invariant: after stageType, start ≤ off. off can be beyond the end of buf while a long value is
// incomplete, but not beyond the limit of the stream or frame.
type Scanner struct {
	cfg      Config
	ring     *Keyring
	acceptor bool
	label    string // of the request
	trusting bool   // see TrustLength

	buf   []byte
	stage stage
	start int // position of the message, its frame or its compress wrapper in buf
	off   int // end of the parsed data, or of the frame

	// The remaining structure of an unencrypted message; see stepBody.
	walk   msgpack.Walk // over the values
	header []string     // fields of the header, until it has been parsed
	raw    int          // number of bytes after the values

	message  []byte
	tag      []byte
	err      error
	reported bool // err is sent to the peer
}

// NewScanner returns a Scanner. With acceptor, it reads a request, which begins with the label.
// Otherwise it reads a reply, which has no label. It panics if cfg is not valid.
func NewScanner(cfg Config, ring *Keyring, acceptor bool) *Scanner {
	s := &Scanner{cfg: cfg.mustBeValid(), ring: ring, acceptor: acceptor}
	if !acceptor {
		s.stage, s.label = stageType, cfg.SentLabel()
	}
	return s
}

// Feed adds a copy of the next data of the stream, and reports whether the message is complete. It
// ignores data after the message. It returns an error as soon as no valid message is possible, and
// then the same error for all further calls. Errors are of type *DecodeError.
func (s *Scanner) Feed(p []byte) (done bool, err error) {
	if s.err != nil || s.stage == stageDone {
		return s.stage == stageDone, s.err
	}
	s.grow(len(p))
	s.buf = append(s.buf, p...)
	for s.err == nil && s.stage != stageDone && s.step() {
	}
	if s.err != nil {
		s.buf = nil
	}
	return s.stage == stageDone && s.err == nil, s.err
}

// grow ensures space for n more bytes. It doubles a small buffer, and adds a quarter to a large
// one.
func (s *Scanner) grow(n int) {
	need := len(s.buf) + n
	if need <= cap(s.buf) {
		return
	}
	size := max(need, 2*cap(s.buf))
	if size > doublingBytes {
		size = max(need, cap(s.buf)+cap(s.buf)/4)
	}
	if s.stage == stageFrame {
		size = max(need, min(size, s.off)) // no more than the frame
	}
	if s.trusting {
		size = max(size, s.off)
	}
	s.buf = append(make([]byte, 0, size), s.buf...)
}

// TrustLength makes s allocate the declared length of a message before its data has arrived. That
// leaves a fifth of the garbage, but lets the peer claim as much memory as the limits allow.
func (s *Scanner) TrustLength() { s.trusting = true }

// doublingBytes is the size up to which the buffer of a stream doubles.
const doublingBytes = 512 << 10

// DeclaredSize returns the declared length of an encrypted frame, with its header. It returns 0
// before the header has been received, and for unencrypted messages.
func (s *Scanner) DeclaredSize() int {
	frameIsComplete := s.stage == stageDone && s.buf != nil && s.buf[s.start] == typeEncrypt
	if s.stage == stageFrame || frameIsComplete {
		return s.off - s.start
	}
	return 0
}

// Size returns the size of the buffer in bytes.
func (s *Scanner) Size() int { return cap(s.buf) }

// End reports the end of the stream. If the message is incomplete, it returns ErrTruncated, or
// ErrEmpty if there was no data. These errors are not sent to the peer.
func (s *Scanner) End() error {
	switch {
	case s.err != nil || s.stage == stageDone:
		// The scan has already failed or finished, and its result stands.
	case len(s.buf) == 0:
		s.fail(ErrEmpty, false)
	default:
		s.fail(ErrTruncated, false)
	}
	return s.err
}

// Message returns the decrypted and decompressed message, which begins with the type byte and may
// be followed by other data. The caller owns the slice. Message returns ErrTruncated before the
// message is complete. Other errors are also of type *DecodeError.
func (s *Scanner) Message() ([]byte, error) {
	if s.err == nil && s.stage != stageDone {
		return nil, &DecodeError{"stream", ErrTruncated}
	}
	if s.err == nil && s.message == nil {
		s.unwrap(s.buf[s.start:s.off])
		s.buf = nil
	}
	return s.message, s.err
}

// Tag returns the authentication tag of the frame that Message has decrypted, for ReplayMemory. It
// returns nil if the message was not encrypted.
func (s *Scanner) Tag() []byte { return s.tag }

// ReplyError returns the text that an acceptor sends to the peer in an error message before it
// closes the stream. ok is false if it sends none: only errors that occur before the message type
// is known are sent, except for a wrong label or a closed stream.
func (s *Scanner) ReplyError() (text string, ok bool) {
	e, ok := errors.AsType[*DecodeError](s.err)
	if !s.acceptor || !s.reported || !ok {
		return "", false
	}
	return e.Err.Error(), true
}

func (s *Scanner) fail(err error, reported bool) {
	s.err, s.reported = &DecodeError{"stream", err}, reported
}

// step processes the available data for the current stage. It returns false if more data is needed,
// or after an error.
func (s *Scanner) step() bool {
	switch s.stage {
	case stageLabel:
		return s.stepLabel()
	case stageType:
		return s.stepType()
	case stageFrame:
		return s.stepFrame()
	}
	return s.stepBody()
}

func (s *Scanner) stepLabel() bool {
	b := s.buf
	if len(b) == 0 {
		return false
	}
	labelIsIncomplete := b[0] == typeLabel && (len(b) < 2 || len(b) < 2+int(b[1]))
	if labelIsIncomplete {
		return false
	}
	label, rest, err := cutLabel(b)
	if err == nil {
		s.label, err = s.cfg.checkLabel(label)
	}
	if err != nil {
		s.label = string(label)
		s.fail(err, false)
		return false
	}
	s.start, s.stage = len(b)-len(rest), stageType
	return true
}

func (s *Scanner) stepType() bool {
	b := s.buf[s.start:]
	switch {
	case len(b) == 0:
		return false
	case b[0] == typeEncrypt:
		return s.enterFrame(b)
	case s.ring.Len() > 0 && !s.cfg.AcceptPlaintext:
		err := ErrNotEncrypted
		if _, isGossip := headerOf(b[0], s.acceptor); !isGossip {
			err = otherProtocolError{}
		}
		s.fail(err, true)
		return false
	}
	header, ok := headerOf(b[0], s.acceptor)
	if !ok {
		s.fail(fmt.Errorf("%w %d", ErrType, b[0]), false)
		return false
	}
	s.header, s.walk.Due = header, 1
	s.off, s.stage = s.start+1, stageBody
	return true
}

func (s *Scanner) enterFrame(b []byte) bool {
	if s.ring.Len() == 0 {
		s.fail(ErrEncrypted, true)
		return false
	}
	if len(b) < frameHeaderBytes {
		return false
	}
	n := binary.BigEndian.Uint32(b[1:])
	if uint64(n) > uint64(s.cfg.FrameBytesMax) {
		s.fail(fmt.Errorf("remote node state is %w (%d)", ErrTooLarge, n), true)
		return false
	}
	s.off, s.stage = s.start+frameHeaderBytes+int(n), stageFrame
	return true
}

func (s *Scanner) stepFrame() bool {
	if len(s.buf) >= s.off {
		s.stage = stageDone
	}
	return s.stage == stageDone
}

// unwrap decrypts and decompresses the complete message b. It reuses the memory of b.
func (s *Scanner) unwrap(b []byte) {
	var err error
	if b[0] == typeEncrypt {
		if b, err = s.decrypt(b); err != nil {
			reported := !errors.Is(err, ErrPadding) && !errors.Is(err, ErrEmpty)
			s.fail(err, reported)
			return
		}
	}
	if b[0] == typeCompress {
		var truncated bool
		if b, truncated, err = new(inflater).decompress(nil, b, s.cfg.StreamBytesMax); err != nil {
			s.fail(err, !truncated)
			return
		}
	}
	if _, ok := headerOf(b[0], s.acceptor); !ok || b[0] == typeCompress {
		s.fail(fmt.Errorf("%w %d", ErrType, b[0]), false)
		return
	}
	s.message = b
}

// decrypt returns the text of a frame. It returns ErrEmpty if there is none.
func (s *Scanner) decrypt(frame []byte) ([]byte, error) {
	payload := frame[frameHeaderBytes:]
	if len(payload) < sealHeaderBytes(versionAES)+tagBytes {
		return nil, fmt.Errorf("payload is too small to decrypt: %d (%w)", len(payload), ErrTruncated)
	}
	dst := payload[sealHeaderBytes(payload[0]):]
	if s.ring.Len() > 1 {
		dst = make([]byte, 0, len(payload)) // a failed attempt clears dst
	}
	tag := slices.Clone(payload[len(payload)-tagBytes:]) // the text may overwrite it
	data := appendFrameData(nil, frame[:frameHeaderBytes], s.label)
	text, _, err := s.ring.open(0, dst, payload, data, s.cfg.AcceptVersion0)
	if err == nil && len(text) == 0 {
		err = ErrEmpty
	}
	if err == nil {
		s.tag = tag
	}
	return text, err
}

// appendFrameData appends the authenticated data of a frame: versionXChaCha, the header and the
// label.
func appendFrameData(dst, header []byte, label string) []byte {
	return append(append(append(dst, versionXChaCha), header...), label...)
}

// Message types in streams. The Scanner needs their structure to find the end of a message.
const (
	typePing     = 0
	typeAck      = 2
	typePushPull = 6
	typeUser     = 8
	typeError    = 13
)

// Limits for the values in a header. HashiCorp Serf has the same.
const (
	nodesMax     = 1 << 20  // members in a push/pull
	userBytesMax = 20 << 20 // 20 MiB of user state or user message
)

// Fields of headers: the number of values that follow, and the number of bytes after them.
var (
	pushPullFields = []string{"Nodes", "UserStateLen"}
	userFields     = []string{"UserMsgLen"}
)

// headerOf returns the fields of the header of a message of type t. It returns nil if the message
// is a single value without a header. ok reports whether the type is allowed: an acceptor receives
// requests, and an initiator replies.
func headerOf(t byte, acceptor bool) (fields []string, ok bool) {
	switch t {
	case typePushPull:
		return pushPullFields, true
	case typeCompress:
		return nil, true
	case typeUser:
		return userFields, acceptor
	case typePing:
		return nil, acceptor
	case typeAck, typeError:
		return nil, !acceptor
	}
	return nil, false
}

// stepBody skips the values, and then the bytes after them.
func (s *Scanner) stepBody() bool {
	limit := s.start + s.cfg.StreamBytesMax
	done, err := s.walk.Over(s.buf, &s.off, limit)
	rawExceedsLimit := err == nil && s.raw > limit-s.off
	if err == msgpack.ErrShort || rawExceedsLimit {
		s.fail(ErrTooLarge, false)
		return false
	}
	if err != nil {
		s.fail(msgpackError(err), false)
		return false
	}
	if !done {
		return false
	}
	if s.header != nil {
		return s.readHeader()
	}
	s.off += s.raw
	s.raw = 0
	if len(s.buf) < s.off {
		return false
	}
	s.stage = stageDone
	return true
}

// readHeader sets the number of values and bytes that follow the header.
func (s *Scanner) readHeader() bool {
	var values, raw int64
	f := msgpack.NewFields(s.buf[s.start+1 : s.off])
	f.Begin(s.header)
	for f.More() {
		if f.Name() == "Nodes" {
			values = f.Int()
		} else {
			raw = f.Int()
		}
	}
	err := msgpackError(f.Fault())
	if err == nil && (values < 0 || values > nodesMax || raw < 0 || raw > userBytesMax) {
		err = ErrLength
	}
	if err != nil {
		s.fail(err, false)
		return false
	}
	s.header, s.walk.Due, s.raw = nil, uint64(values), int(raw)
	return true
}
