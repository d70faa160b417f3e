package keystore

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"time"

	"serf/transport/envelope"
)

// expectFor limits the life of an abandoned key, with which its holder could take the cluster over.
// A rotation must not end it, because the host that is being locked out can order one.
const expectFor = time.Hour

// proofMargin ends a proof before its expectation, which must still hold at the switch.
const proofMargin = time.Minute

// expectation is a key of Expect.
type expectation struct {
	ring *envelope.Keyring
	end  time.Time
}

// Expect remembers the key to which the cluster is about to switch, for an hour or until it is in
// the keyring. Only the event loop may call it.
//
// The key stays out of the keyring, because every member can list that.
func (k *Store) Expect(key []byte) error {
	ring, err := envelope.NewKeyring([][]byte{key}, key)
	switch {
	case k.Ring().Len() == 0:
		return errors.New("encryption not enabled")
	case err != nil:
		return err
	case k.hasHad(key):
		return errors.New("this agent has already had that key, so other hosts may know it; generate a new one")
	}
	k.expected.Store(&expectation{ring, time.Now().Add(expectFor)})
	return nil
}

func (k *Store) hasHad(key []byte) bool {
	k.usage.mu.Lock()
	defer k.usage.mu.Unlock()
	_, wasPrimary := k.usage.counts[fingerprint(key)]
	return wasPrimary || contains(k.Ring(), key)
}

func contains(ring *envelope.Keyring, key []byte) bool {
	return slices.ContainsFunc(ring.Keys(), func(own []byte) bool { return bytes.Equal(own, key) })
}

// Expected returns the key of Expect, or nil.
func (k *Store) Expected() *envelope.Keyring {
	if e := k.expected.Load(); e != nil && time.Now().Before(e.end) {
		return e.ring
	}
	return nil
}

// Proof returns the text with which the named member shows that it expects key. It reveals nothing
// about the key, and no member can borrow that of another.
func Proof(key []byte, member string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("serf expected key\x00" + member))
	return base64.RawStdEncoding.EncodeToString(mac.Sum(nil)[:12])
}

// OwnProof returns the Proof of the expected key and its end, or zero values.
func (k *Store) OwnProof(member string) (proof string, end time.Time) {
	e := k.expected.Load()
	if e == nil {
		return "", time.Time{}
	}
	return Proof(e.ring.Primary(), member), e.end.Add(-proofMargin)
}

// CheckSending returns an error if an operation on key, which all members receive, would undo a
// lock-out. isRemoval reports that the operation removes the key.
func (k *Store) CheckSending(key []byte, isRemoval bool) error {
	if e := k.Expected(); e != nil && contains(e, key) {
		return errors.New("this agent expects that key for a lock-out, and the command would send it to all members; " +
			"use serf keys -switch")
	}
	if revoked := k.revoked.Load(); revoked != nil && contains(revoked, key) && !isRemoval {
		return errors.New("the hosts that were locked out have that key; generate a new one")
	}
	return nil
}

// Epoch returns the number of switches. Call it before Ring, and drop what that has decrypted if the
// number has changed since.
func (k *Store) Epoch() uint64 { return k.epoch.Load() }

// EndEpoch counts a switch that has replaced the keys in old. Call it after Apply.
func (k *Store) EndEpoch(old *envelope.Keyring) {
	k.revoked.Store(old)
	k.epoch.Add(1)
}
