package runmember

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"serf/cmd/internal/run/wire"
)

// A challenge consists of the instance of the issuer, the time since its start, the time of day,
// and an HMAC of these and the run.
const (
	instanceBytes  = 8
	headBytes      = instanceBytes + 8 + 8
	challengeBytes = headBytes + sha256.Size
)

// issuer issues challenges that no other process accepts. It does not store them.
type issuer struct {
	instance [instanceBytes]byte
	secret   [32]byte
	start    time.Time
}

func newIssuer() *issuer {
	i := &issuer{start: time.Now()}
	_, _ = rand.Read(i.instance[:]) // never fails
	_, _ = rand.Read(i.secret[:])
	return i
}

// issue returns a challenge for one run.
func (i *issuer) issue(run wire.Digest, now time.Time) []byte {
	head := binary.BigEndian.AppendUint64(bytes.Clone(i.instance[:]), uint64(now.Sub(i.start)))
	head = binary.BigEndian.AppendUint64(head, uint64(now.UnixNano()))
	return append(head, i.mac(head, run)...)
}

func (i *issuer) mac(head []byte, run wire.Digest) []byte {
	h := hmac.New(sha256.New, i.secret[:])
	h.Write(head)
	h.Write(run[:])
	return h.Sum(nil)
}

// isOwn reports whether challenge claims to be from this process.
func (i *issuer) isOwn(challenge []byte) bool { return bytes.HasPrefix(challenge, i.instance[:]) }

// validity is the time in which a challenge is accepted.
type validity struct {
	expires time.Time // by the monotonic clock
	issued  time.Time // by the time of day
}

// open returns the validity of challenge, or false unless i has issued it for this run.
func (i *issuer) open(challenge []byte, run wire.Digest) (validity, bool) {
	if len(challenge) != challengeBytes || !hmac.Equal(challenge[headBytes:], i.mac(challenge[:headBytes], run)) {
		return validity{}, false
	}
	elapsed := time.Duration(binary.BigEndian.Uint64(challenge[instanceBytes:]))
	issued := time.Unix(0, int64(binary.BigEndian.Uint64(challenge[instanceBytes+8:])))
	return validity{expires: i.start.Add(elapsed + wire.ChallengeLifetime), issued: issued}, true
}

// expired reports whether the lifetime has passed by either clock. The monotonic clock stops while
// a host is suspended, and the time of day can be set back.
func (v validity) expired(now time.Time) bool {
	return !now.Before(v.expires) || now.Sub(v.issued) >= wire.ChallengeLifetime
}
