package envelope

import (
	"encoding/binary"
	"net/netip"
	"slices"
)

// Opener decodes received packets. Its buffers use about 42 KiB, and up to 64 KiB each for
// decrypted and decompressed data.
type Opener struct {
	cfg      Config
	data     []byte // authenticated data: versionXChaCha and the label
	inflater inflater

	text     []byte // the decrypted packet
	inflated []byte // all decompressed parts of the packet

	replays  *ReplayMemory // nil without Config.ReplayWindow
	keyHints *keyHints     // nil until there are several keys
	first    int           // index of the key to try first
	used     int           // index of the key that decrypted the last packet, or -1
}

// NewOpener returns an Opener. It panics if cfg is not valid.
func NewOpener(cfg Config) *Opener {
	cfg = cfg.mustBeValid()
	o := &Opener{cfg: cfg, data: packetData(cfg.Label)}
	if cfg.ReplayWindow > 0 {
		o.replays = NewReplayMemory(cfg.ReplayWindow)
	}
	return o
}

// OpenPacket decodes a datagram, and does not modify it. The messages are valid until the next
// call, and as long as datagram is not changed.
//
// Errors are of type *DecodeError. Invalid parts of a compound message are not errors; see
// Messages.
func (o *Opener) OpenPacket(ring *Keyring, datagram []byte) (Messages, error) {
	m, layer, err := o.open(ring, datagram)
	if err != nil {
		return Messages{}, &DecodeError{layer, err}
	}
	return m, nil
}

func (o *Opener) open(ring *Keyring, b []byte) (m Messages, layer string, err error) {
	o.used = -1
	if len(b) == 0 {
		return m, "packet", ErrEmpty
	}
	received, b, err := cutLabel(b)
	if err != nil {
		return m, "label", err
	}
	label, err := o.cfg.checkLabel(received)
	if err != nil {
		return m, "label", err
	}
	if ring.Len() > 0 {
		if b, err = o.decrypt(ring, b, o.data[:1+len(label)]); err != nil {
			return m, "encrypt", err
		}
	}
	if b, err = cutChecksum(b); err != nil {
		return m, "checksum", err
	}
	m, layer, err = o.unwrap(b)
	m.label = label
	return m, layer, err
}

// decrypt returns the text of payload. With AcceptPlaintext, it returns payload if that cannot be
// decrypted. data is the authenticated data.
func (o *Opener) decrypt(ring *Keyring, payload, data []byte) ([]byte, error) {
	o.text = slices.Grow(o.text[:0], len(payload))
	text, used, err := ring.open(o.first, o.text, payload, data, o.cfg.AcceptVersion0)
	o.used = used
	if err == nil && o.replays != nil {
		isReplay := o.replays.Seen(payload[len(payload)-tagBytes:])
		if isReplay {
			return nil, ErrReplay
		}
	}
	if err != nil && o.cfg.AcceptPlaintext {
		return payload, nil
	}
	return text, err
}

// unwrap decompresses b and splits a compound message, if b is one.
func (o *Opener) unwrap(b []byte) (m Messages, layer string, err error) {
	o.inflated = o.inflated[:0]
	m.opener = o
	if len(b) == 0 {
		return m, "packet", ErrEmpty
	}
	if b[0] == typeCompress {
		m.compressed = true
		if b, err = o.decompress(b); err != nil {
			return m, "compress", err
		}
	}
	if b[0] == typeCompound {
		m.sizes, m.rest, err = cutCompound(b)
		return m, "compound", err
	}
	m.single = b
	return m, "packet", checkMessage(b)
}

// decompress appends a decompressed part to o.inflated, and returns it. PacketInflatedBytesMax
// limits the total length of all parts.
func (o *Opener) decompress(b []byte) ([]byte, error) {
	at := len(o.inflated)
	out, _, err := o.inflater.decompress(o.inflated, b, o.cfg.PacketInflatedBytesMax)
	if err != nil {
		return nil, err
	}
	o.inflated = out
	return out[at:len(out):len(out)], nil
}

// Messages iterates over the messages of one packet. It skips and counts the invalid parts of a
// compound message.
type Messages struct {
	opener *Opener
	label  string
	single []byte // the message of a packet without a compound message

	sizes, rest []byte // the remaining parts of a compound message
	compressed  bool   // the compound message was compressed, so its parts must not be
	truncated   int
	rejected    int
	err         error // the reason for the last rejected part
}

// Next returns the next message, which begins with the type byte. It returns false after the last
// one.
func (m *Messages) Next() ([]byte, bool) {
	if single := m.single; single != nil {
		m.single = nil
		return single, true
	}
	for len(m.sizes) > 0 {
		n := int(binary.BigEndian.Uint16(m.sizes))
		if n > len(m.rest) {
			m.truncated = len(m.sizes) / 2
			m.sizes = nil
			break
		}
		part := m.rest[:n:n]
		m.sizes, m.rest = m.sizes[2:], m.rest[n:]
		part, err := m.part(part)
		if err == nil {
			return part, true
		}
		m.rejected, m.err = m.rejected+1, err
	}
	return nil, false
}

// Truncated returns the number of missing parts of a compound message. Call it after Next has
// returned false.
func (m *Messages) Truncated() int { return m.truncated }

// Rejected returns the number of parts that Next has rejected so far.
func (m *Messages) Rejected() int { return m.rejected }

// Err returns the reason for the last rejected part, or nil.
func (m *Messages) Err() error { return m.err }

// part returns the message in a part of a compound message.
func (m *Messages) part(b []byte) ([]byte, error) {
	if len(b) > 0 && b[0] == typeCompress && !m.compressed {
		var err error
		if b, err = m.opener.decompress(b); err != nil {
			return nil, err
		}
	}
	return b, checkMessage(b)
}

// checkMessage returns ErrEmpty, or ErrType if b is a wrapper instead of a message.
func checkMessage(b []byte) error {
	if len(b) == 0 {
		return ErrEmpty
	}
	switch b[0] {
	case typeCompound, typeCompress, typeEncrypt, typeChecksum, typeLabel:
		return ErrType
	}
	return nil
}

// keyHintSlots is the number of entries in keyHints, a power of two.
const keyHintSlots = 1024

// keyHints stores, by address of the sender, the index of the key that decrypted its last packet.
// While keys are changed, members use different ones, and the hint saves failed attempts. It can be
// wrong, because senders share slots and the keyring can change.
type keyHints [keyHintSlots]uint16

// slot returns the slot of a sender. Adjacent addresses and ports have different slots.
func (k *keyHints) slot(from netip.AddrPort) *uint16 {
	a := from.Addr().As16()
	hash := binary.BigEndian.Uint64(a[:8])*0x9e3779b97f4a7c15 +
		binary.BigEndian.Uint64(a[8:]) + uint64(from.Port())*31
	return &k[hash%keyHintSlots]
}

// OpenPacketFrom is OpenPacket for a datagram from the given address. If there are several keys, it
// first tries the one that decrypted the last packet from this address.
func (o *Opener) OpenPacketFrom(ring *Keyring, from netip.AddrPort, datagram []byte) (Messages, error) {
	if ring.Len() < 2 || !from.IsValid() {
		return o.OpenPacket(ring, datagram)
	}
	if o.keyHints == nil {
		o.keyHints = new(keyHints)
	}
	slot := o.keyHints.slot(from)
	o.first = int(*slot)
	m, err := o.OpenPacket(ring, datagram)
	if o.used >= 0 {
		*slot = uint16(o.used)
	}
	o.first = 0
	return m, err
}
