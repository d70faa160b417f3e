package keystore

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"sync"
	"time"

	"serf/transport/envelope"
)

// This file holds the keys of a lock-out: the new one until the switch, and the old ones
// afterwards.

const (
	// expectTimeout limits the life of an abandoned key, whose holder could take the cluster over.
	// A rotation must not end it, because the host that is being locked out can order one.
	expectTimeout = time.Hour
	// proofMargin ends a proof before its expectation, which must still hold at the switch.
	proofMargin = time.Minute
	// proofBytes is the length of a proof before it is encoded.
	proofBytes = 12
	// historyMax limits the remembered keys, because any member can install and remove keys in a
	// loop.
	historyMax = 4096
)

var (
	errNoEncryption = errors.New("encryption not enabled")
	errHasHadKey    = errors.New("this agent has already had that key, so other hosts may know it; " +
		"generate a new one")
	errSendsExpected = errors.New("this agent expects that key for a lock-out, " +
		"and other members must not get it; use serf keys -switch")
	errRevoked = errors.New("the hosts that were locked out have that key; generate a new one")
)

// expectation is a key of Expect.
type expectation struct {
	ring     *envelope.Keyring
	deadline time.Time
}

// keyHistory holds the keys that the keyring has had since the start. Every member had them too.
type keyHistory struct {
	mu        sync.Mutex
	isRevoked map[string]bool // by fingerprint; true once a switch has followed
}

// note adds the keys in ring, unless the history is full.
func (h *keyHistory) note(ring *envelope.Keyring) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isRevoked == nil {
		h.isRevoked = make(map[string]bool)
	}
	for _, key := range ring.Keys() {
		name := fingerprint(key)
		if _, isKnown := h.isRevoked[name]; !isKnown && len(h.isRevoked) < historyMax {
			h.isRevoked[name] = false
		}
	}
}

// revoke marks all keys as revoked, except current. The keys in old are added even to a full
// history.
func (h *keyHistory) revoke(old *envelope.Keyring, current []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for name := range h.isRevoked {
		h.isRevoked[name] = name != fingerprint(current)
	}
	for _, key := range old.Keys() {
		h.isRevoked[fingerprint(key)] = true
	}
}

func (h *keyHistory) find(key []byte) (isRevoked, isKnown bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	isRevoked, isKnown = h.isRevoked[fingerprint(key)]
	return isRevoked, isKnown
}

// Expect remembers the key to which the cluster is about to switch, for expectTimeout or until it
// is in the keyring. It replaces an earlier expected key. Only the event loop may call it.
//
// The key stays out of the keyring, because every member can list that.
func (k *Store) Expect(key []byte) error {
	ring, err := envelope.NewKeyring([][]byte{key}, key)
	switch {
	case k.Ring().Len() == 0:
		return errNoEncryption
	case err != nil:
		return err
	case k.hasHad(key):
		return errHasHadKey
	}
	k.expected.Store(&expectation{ring, time.Now().Add(expectTimeout)})
	return nil
}

func (k *Store) hasHad(key []byte) bool {
	k.usage.mu.Lock()
	_, wasPrimary := k.usage.counts[fingerprint(key)]
	k.usage.mu.Unlock()
	_, wasInstalled := k.history.find(key)
	return wasPrimary || wasInstalled || contains(k.Ring(), key)
}

func contains(ring *envelope.Keyring, key []byte) bool {
	return slices.ContainsFunc(ring.Keys(), func(own []byte) bool { return bytes.Equal(own, key) })
}

// Expected returns a keyring with only the key of Expect, or nil.
func (k *Store) Expected() *envelope.Keyring {
	if e := k.expected.Load(); e != nil && time.Now().Before(e.deadline) {
		return e.ring
	}
	return nil
}

// Proof returns the text with which the named member shows that it expects key. It reveals nothing
// about the key, and is not valid for any other member.
func Proof(key []byte, member string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("serf expected key\x00" + member))
	return base64.RawStdEncoding.EncodeToString(mac.Sum(nil)[:proofBytes])
}

// OwnProof returns the Proof of the expected key and its deadline, or zero values.
func (k *Store) OwnProof(member string) (proof string, deadline time.Time) {
	e := k.expected.Load()
	if e == nil {
		return "", time.Time{}
	}
	return Proof(e.ring.Primary(), member), e.deadline.Add(-proofMargin)
}

// CheckSharing returns an error if a lock-out would fail or be undone once key is sent to all
// members, or is in a keyring that they can list. isRemoval reports that key is sent to be removed.
func (k *Store) CheckSharing(key []byte, isRemoval bool) error {
	if e := k.Expected(); e != nil && contains(e, key) {
		return errSendsExpected
	}
	if isRevoked, _ := k.history.find(key); isRevoked && !isRemoval {
		// Suppose that a rotation was interrupted after it had given its key to the excluded host.
		// Its rerun would make that key the cluster's.
		return errRevoked
	}
	return nil
}

// Epoch returns the number of switches. Call it before Ring, and drop what that has decrypted if
// the number has changed since.
func (k *Store) Epoch() uint64 { return k.epoch.Load() }

// EndEpoch counts a switch that has replaced the keys in old. Call it after Apply.
func (k *Store) EndEpoch(old *envelope.Keyring) {
	k.history.revoke(old, k.Ring().Primary())
	k.epoch.Add(1)
}
