package wire

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"time"

	"golang.org/x/crypto/ssh"

	"serf/cmd/internal/run/sshsig"
)

// Manifest describes a run. It is the same for all members, and is what an SSH key signs.
type Manifest struct {
	ID          []byte
	Name        string
	PayloadHash []byte            // SHA-256
	Tags        map[string]string // filters that the member must match; see servicePrefix
	Key         []byte            // public part of the temporary Ed25519 key
	Drain       time.Duration     `codec:",omitempty"` // signed because it delays the script
	Stop        bool              `codec:",omitempty"` // end scripts instead of starting one
	Release     *ReleaseTerms     `codec:",omitempty"` // nil in a run
}

func (m *Manifest) IsValid() bool {
	return len(m.ID) == IDBytes && m.Name != "" && len(m.Name) <= NameBytesMax &&
		len(m.PayloadHash) == sha256.Size && len(m.Key) == ed25519.PublicKeySize && (m.Release == nil || m.isValidRelease())
}

// Namespace returns the namespace of the SSH signature.
func (m *Manifest) Namespace() string { return "serf:" + m.Name }

// Message returns the bytes that the SSH key signs.
func (m *Manifest) Message() []byte {
	b := appendFields(nil, "serf run manifest 1")
	if m.Drain != 0 || m.Stop {
		b = appendFields(nil, "serf run manifest 2", strconv.FormatInt(int64(m.Drain), 10), strconv.FormatBool(m.Stop))
	}
	if m.Release != nil {
		b = m.releaseHead()
	}
	b = appendFields(b, string(m.ID), m.Name, string(m.PayloadHash), string(m.Key))
	for _, key := range slices.Sorted(maps.Keys(m.Tags)) {
		b = appendFields(b, key, m.Tags[key])
	}
	return b
}

// Digest identifies a run on members. Unlike its ID, it cannot be taken by another run.
type Digest [sha256.Size]byte

func (m *Manifest) Digest() Digest { return sha256.Sum256(m.Message()) }

// StartMessage returns the bytes that the temporary key signs to authorize a start.
func StartMessage(run Digest, member string, challenge []byte) []byte {
	return appendFields(nil, "serf run start 1", string(run[:]), member, string(challenge))
}

// CancelMessage returns the bytes that the temporary key signs to take the start of a member back.
func CancelMessage(run Digest, member string) []byte {
	return appendFields(nil, "serf run cancel 1", string(run[:]), member)
}

// FingerprintOf returns the fingerprint of the key in a signature, or "" if it is malformed.
func FingerprintOf(signature []byte) string {
	parsed, err := sshsig.Parse(signature)
	if err != nil {
		return ""
	}
	return ssh.FingerprintSHA256(parsed.Key)
}

// appendFields appends each field after its length, so that no byte can move to another field.
func appendFields(b []byte, fields ...string) []byte {
	for _, f := range fields {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(f))), f...)
	}
	return b
}
