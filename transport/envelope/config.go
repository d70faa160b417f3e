package envelope

import (
	"cmp"
	"errors"
	"fmt"
)

// Limits. Those that are also fields of Config are their defaults.
const (
	// CompressBytesMin is the minimum length of data to compress. The wrapper has 15 bytes, and
	// short messages such as pings never become shorter.
	CompressBytesMin = 150
	// PacketInflatedBytesMax is the maximum length of a decompressed packet: 64 KiB. Senders
	// compress at most the data of one datagram.
	PacketInflatedBytesMax = 64 << 10
	// StreamBytesMax is the maximum length of a stream message, both compressed and decompressed:
	// 21 MiB. This is enough for the state of 100,000 members. HashiCorp Serf accepts 40 MiB of
	// decompressed data, but no frame of more than 20 MiB.
	StreamBytesMax = 21 << 20
	// FrameBytesMax is the maximum length of an encrypted stream frame: 20 MiB, as in HashiCorp
	// Serf.
	FrameBytesMax = 20 << 20
	// LabelBytesMax is the maximum length of a label, because its length has one byte.
	LabelBytesMax = 255
	// DatagramBytesMax is the largest payload of a UDP datagram over IPv4.
	DatagramBytesMax = 65507
)

// Config configures the encoding. All members of a cluster need the same Label and a common key.
// The other fields can differ. The zero Config has no label, no compression and the default limits.
type Config struct {
	// Label separates clusters that share a network. It has at most LabelBytesMax bytes. It is
	// authenticated, but not secret, and protects only with encryption.
	Label string
	// LabelMode permits data without Label while a cluster introduces or removes it.
	LabelMode LabelMode
	// SkipInboundLabelCheck means that a proxy has already removed the label header of received
	// data. Data with a label header is then rejected. Label is still part of the authenticated
	// data.
	SkipInboundLabelCheck bool
	// Compression enables compression for sending. Members always accept compressed data.
	Compression bool
	// AcceptPlaintext accepts unencrypted data although there is a key, while a cluster changes to
	// encryption.
	AcceptPlaintext bool
	// SendPlaintext sends unencrypted data although there is a key, while a cluster changes to
	// encryption.
	SendPlaintext bool
	// Version0 encrypts with padding, for members with gossip protocol 1. It implies
	// AcceptVersion0, and requires AESGCM.
	Version0 bool
	// AcceptVersion0 accepts encryption version 0. Enable it only if there are members with gossip
	// protocol 1, because the version byte is not authenticated.
	AcceptVersion0 bool

	// Cipher is the algorithm for encrypting sent data.
	Cipher Cipher
	// ReplayWindow is the minimum number of recent encrypted packets of which repetitions are
	// rejected. 0 accepts repetitions.
	ReplayWindow int

	// The following limits default to the constants with the same names.

	CompressBytesMin       int
	PacketInflatedBytesMax int // for all compressed parts of a packet together
	StreamBytesMax         int
	FrameBytesMax          int
}

// Default returns the configuration of HashiCorp Serf: compression, and no label.
func Default() Config { return Config{Compression: true}.withDefaults() }

// Validate returns all problems of c, joined into one error.
func (c Config) Validate() error {
	var errs []error
	if len(c.Label) > LabelBytesMax {
		errs = append(errs, fmt.Errorf("envelope: label too long (%d > %d bytes)", len(c.Label), LabelBytesMax))
	}
	if c.LabelMode > LabelAccept {
		errs = append(errs, fmt.Errorf("envelope: unknown label mode %d", c.LabelMode))
	}
	if c.LabelMode != LabelRequire && c.SkipInboundLabelCheck {
		errs = append(errs, errors.New("envelope: SkipInboundLabelCheck needs the label mode LabelRequire"))
	}
	if int(c.Cipher) >= len(ciphers) {
		errs = append(errs, fmt.Errorf("envelope: unknown %v", c.Cipher))
	}
	if c.Cipher != AESGCM && c.Version0 {
		errs = append(errs, fmt.Errorf("envelope: Version0 does not support cipher %v", c.Cipher))
	}
	for _, l := range []struct {
		name  string
		value int
	}{
		{"ReplayWindow", c.ReplayWindow},
		{"CompressBytesMin", c.CompressBytesMin},
		{"PacketInflatedBytesMax", c.PacketInflatedBytesMax},
		{"StreamBytesMax", c.StreamBytesMax},
		{"FrameBytesMax", c.FrameBytesMax},
	} {
		if l.value < 0 {
			errs = append(errs, fmt.Errorf("envelope: %s must not be negative (%d)", l.name, l.value))
		}
	}
	return errors.Join(errs...)
}

// Overhead returns the maximum number of bytes that label, encryption and checksum add to the
// messages of a packet. Subtract it from the size of a datagram to get the space for messages.
// Encryption counts as soon as ring has a key.
func (c Config) Overhead(ring *Keyring) int {
	n := labelOverhead(c.Label) + checksumHeaderBytes
	if ring.Len() > 0 {
		n += sealedBytesMin(c.version())
	}
	return n
}

// version returns the version of sent payloads.
func (c Config) version() byte {
	switch {
	case c.Cipher == XChaCha20:
		return versionXChaCha
	case c.Version0:
		return versionPadded
	}
	return versionAES
}

// withDefaults returns c with default limits, and with AcceptVersion0 if Version0 implies it.
func (c Config) withDefaults() Config {
	c.AcceptVersion0 = c.AcceptVersion0 || c.Version0
	c.CompressBytesMin = cmp.Or(c.CompressBytesMin, CompressBytesMin)
	c.PacketInflatedBytesMax = cmp.Or(c.PacketInflatedBytesMax, PacketInflatedBytesMax)
	c.StreamBytesMax = cmp.Or(c.StreamBytesMax, StreamBytesMax)
	c.FrameBytesMax = cmp.Or(c.FrameBytesMax, FrameBytesMax)
	return c
}

// mustBeValid returns c with defaults. It panics if c is not valid, because callers must call
// Validate first.
func (c Config) mustBeValid() Config {
	if err := c.Validate(); err != nil {
		panic(err)
	}
	return c.withDefaults()
}
