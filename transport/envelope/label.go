package envelope

import "fmt"

// typeLabel is the first byte of a label header. It differs from all message types and encryption
// versions.
const typeLabel = 244

// LabelMode is a step in introducing a label. Members in adjacent steps can communicate, so that a
// running cluster can take the steps one member at a time: no label, LabelAccept, LabelSend and
// LabelRequire. Without a label, the mode has no effect.
type LabelMode uint8

const (
	// LabelRequire sends the label, and accepts only data with it.
	LabelRequire LabelMode = iota
	// LabelSend sends the label, and also accepts data without a label.
	LabelSend
	// LabelAccept sends no label, and accepts data with and without it.
	LabelAccept
)

// SentLabel returns the label of packets and requests that are sent with c.
func (c Config) SentLabel() string {
	if c.LabelMode == LabelAccept {
		return ""
	}
	return c.Label
}

// AcceptsLabel reports whether c accepts data that was sent with label, which is empty for none.
func (c Config) AcceptsLabel(label string) bool {
	return label == c.Label || (label == "" && c.LabelMode != LabelRequire)
}

// checkLabel returns the label that authenticates data with the received label, which is nil if
// there was no header. The error wraps ErrLabel.
func (c *Config) checkLabel(received []byte) (string, error) {
	switch {
	case c.SkipInboundLabelCheck && received != nil:
		return "", ErrLabel
	case c.SkipInboundLabelCheck, string(received) == c.Label:
		return c.Label, nil
	case c.AcceptsLabel(string(received)):
		return "", nil
	}
	return "", fmt.Errorf("%w: got %s, want %s", ErrLabel, quoteLabel(string(received)), quoteLabel(c.Label))
}

func quoteLabel(label string) string {
	if label == "" {
		return "none"
	}
	return fmt.Sprintf("%q", label)
}

// SetLabel changes the label that s sends, which is empty for none. It must not be longer than
// LabelBytesMax. A reply needs the label of its request: see Scanner.Label.
func (s *Sealer) SetLabel(label string) {
	if label != s.cfg.SentLabel() {
		s.cfg.Label, s.cfg.LabelMode, s.data = label, LabelRequire, packetData(label)
	}
}

// SetLabel changes Config.Label and Config.LabelMode of o. It keeps the memory of replays.
func (o *Opener) SetLabel(label string, mode LabelMode) {
	if label != o.cfg.Label {
		o.data = packetData(label)
	}
	o.cfg.Label, o.cfg.LabelMode = label, mode
}

// Label returns the label that the packet was sent with, or "".
func (m *Messages) Label() string { return m.label }

// Label returns the label that the request was sent with, or "". It is also set if that label was
// rejected.
func (s *Scanner) Label() string { return s.label }

func labelOverhead(label string) int {
	if label == "" {
		return 0
	}
	return 2 + len(label)
}

// appendLabel appends the label header, or nothing if label is empty.
func appendLabel(dst []byte, label string) []byte {
	if label == "" {
		return dst
	}
	return append(append(dst, typeLabel, byte(len(label))), label...)
}

// cutLabel splits a packet into its label and the rest. The label is nil if there is no header. It
// returns ErrLabel for a malformed header.
func cutLabel(b []byte) (label, rest []byte, err error) {
	if len(b) == 0 || b[0] != typeLabel {
		return nil, b, nil
	}
	if len(b) < 2 || b[1] == 0 || len(b)-2 < int(b[1]) {
		return nil, nil, ErrLabel
	}
	end := 2 + int(b[1])
	return b[2:end], b[end:], nil
}
