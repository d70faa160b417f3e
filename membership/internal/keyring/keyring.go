// Package keyring holds the keys of the gossip encryption, and the changes that the driver has not
// stored yet. It decides whether a key operation succeeds. It encrypts nothing, and does not know
// how operations and their responses travel.
package keyring

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"serf/eventbus"
	"serf/membership/internal/effect"
)

const (
	// KeysMax is the maximum number of keys in a keyring. Each received packet may be tried with
	// all of them.
	KeysMax = 1024
	// keyChangesMax is the maximum number of changes that wait for OnStored.
	keyChangesMax = 64
)

// Reasons why a key operation fails on a member. The texts are sent to the member that started it,
// and are those of HashiCorp Serf where it has one.
var (
	ErrDisabled   = errors.New("No keyring to modify (encryption not enabled)")
	errKeyListOff = errors.New("Keyring is empty (encryption not enabled)")
	errKeySize    = errors.New("key size must be 16, 24 or 32 bytes")
	errKeyMissing = errors.New("requested key is not in the keyring")
	errKeyPrimary = errors.New("removing the primary key is not allowed")
	errKeyLater   = errors.New("a concurrent request set a different primary key")
	errKeysFull   = fmt.Errorf("keyring is full (%d keys)", KeysMax)
	errKeysNone   = errors.New("keyring is empty (encryption cannot be disabled)")
	errKeysBusy   = errors.New("too many key changes in progress")
)

// Ring holds the keys of the gossip encryption. A list of keys is never modified once it was
// returned.
type Ring struct {
	list       [][]byte // the primary key first; nil: encryption is disabled
	generation uint64   // of list
	notStored  bool     // a restart would bring other keys
	pending    []Request
	lastUse    eventbus.QueryID // the query that set the primary key
}

// New returns a Ring with copies of keys, or one without encryption if keys is nil.
func New(keys [][]byte) Ring { return Ring{list: cloneKeys(keys)} }

// Keys returns the installed keys.
func (k *Ring) Keys() [][]byte { return k.list }

// Request is the origin of a change that waits until the driver has stored it.
type Request struct {
	generation uint64
	Query      eventbus.QueryID
	IsLocal    bool // Set has made the change, instead of a query
	Token      effect.Token
}

func cloneKeys(keys [][]byte) [][]byte {
	c := slices.Clone(keys)
	for i := range c {
		c[i] = bytes.Clone(c[i])
	}
	return c
}

// CheckKey returns an error unless key has a length that AES accepts.
func CheckKey(key []byte) error {
	switch len(key) {
	case 16, 24, 32:
		return nil
	}
	return errKeySize
}

// OnQuery applies the named key operation, or returns why it fails.
func (k *Ring) OnQuery(id eventbus.QueryID, name string, key []byte) (*effect.KeyChange, error) {
	keys, err := k.apply(name, key)
	use := name == eventbus.QueryUseKey
	switch {
	case err != nil:
		return nil, err
	case use && k.overtaken(id, key):
		// Two changes of the primary key arrive in different orders. All members must end with the
		// same key.
		return nil, errKeyLater
	case len(k.pending) >= keyChangesMax:
		return nil, errKeysBusy
	case use:
		k.lastUse = id
	}
	return k.change(keys, Request{Query: id}), nil
}

// Check returns why the named key operation would fail, or nil.
func (k *Ring) Check(name string, key []byte) error {
	_, err := k.apply(name, key)
	return err
}

// apply returns the keys after the named key operation, or the reason why it fails.
func (k *Ring) apply(name string, key []byte) ([][]byte, error) {
	if k.list == nil {
		return nil, ErrDisabled
	}
	i := slices.IndexFunc(k.list, func(known []byte) bool { return bytes.Equal(known, key) })
	switch name {
	case eventbus.QueryInstallKey:
		return k.install(key, i >= 0)
	case eventbus.QueryUseKey:
		if i < 0 {
			return nil, errKeyMissing
		}
		rest := slices.Delete(slices.Clone(k.list), i, i+1)
		return append([][]byte{k.list[i]}, rest...), nil
	}
	switch {
	case i == 0:
		// The member encrypts with this key, and would be left without a primary key.
		return nil, errKeyPrimary
	case i < 0:
		// A removal can be repeated after some members have missed it.
		return k.list, nil
	}
	return slices.Delete(slices.Clone(k.list), i, i+1), nil
}

func (k *Ring) install(key []byte, known bool) ([][]byte, error) {
	switch {
	case CheckKey(key) != nil:
		return nil, errKeySize
	case known:
		return k.list, nil
	case len(k.list) >= KeysMax:
		return nil, errKeysFull
	}
	return append(slices.Clone(k.list), bytes.Clone(key)), nil
}

// overtaken reports whether a later query than id has already set another primary key. If two
// members start such queries at the same time, the others receive them in different orders. All of
// them keep the key of the query with the later Lamport time, or with the higher ID.
//
// Otherwise the cluster would end up with two primary keys, and neither could be removed.
func (k *Ring) overtaken(id eventbus.QueryID, key []byte) bool {
	later := cmp.Or(cmp.Compare(k.lastUse.LTime, id.LTime), cmp.Compare(k.lastUse.ID, id.ID)) > 0
	return later && !bytes.Equal(k.list[0], key)
}

// Set replaces all keys for a command of the local member.
func (k *Ring) Set(token effect.Token, keys [][]byte) (*effect.KeyChange, error) {
	switch {
	case k.list == nil:
		return nil, ErrDisabled
	case len(keys) == 0:
		return nil, errKeysNone
	case len(keys) > KeysMax:
		return nil, errKeysFull
	case slices.ContainsFunc(keys, func(key []byte) bool { return CheckKey(key) != nil }):
		return nil, errKeySize
	case len(k.Waiting()) >= keyChangesMax: // the queries of other members must not block a lock-out
		return nil, effect.ErrBusy
	}
	return k.change(cloneKeys(keys), Request{IsLocal: true, Token: token}), nil
}

func (k *Ring) change(keys [][]byte, r Request) *effect.KeyChange {
	k.list, k.notStored = keys, true
	k.generation++
	r.generation = k.generation
	k.pending = append(k.pending, r)
	return &effect.KeyChange{Generation: k.generation, Keys: keys}
}

// OnStored notes whether a generation survives a restart, and returns the request that has waited
// for this, if any.
func (k *Ring) OnStored(generation uint64, stored bool) (Request, bool) {
	// An earlier change may finish while a later change is not on the disk yet.
	if generation == k.generation {
		k.notStored = !stored
	}
	i := slices.IndexFunc(k.pending, func(r Request) bool { return r.generation == generation })
	if i < 0 {
		return Request{}, false
	}
	r := k.pending[i]
	k.pending = slices.Delete(k.pending, i, i+1)
	return r, true
}

// Waiting returns the commands of Set that wait for OnStored.
func (k *Ring) Waiting() (tokens []effect.Token) {
	for _, r := range k.pending {
		if r.IsLocal {
			tokens = append(tokens, r.Token)
		}
	}
	return tokens
}

// Bytes returns the total length of the keys.
func (k *Ring) Bytes() (n int) {
	for _, key := range k.list {
		n += len(key)
	}
	return n
}

// List returns the response to a request for all keys.
func (k *Ring) List() (eventbus.KeyResponse, error) {
	if k.list == nil {
		return eventbus.KeyResponse{}, errKeyListOff
	}
	texts := make([]string, len(k.list))
	for i, key := range k.list {
		texts[i] = base64.StdEncoding.EncodeToString(key)
	}
	return eventbus.KeyResponse{Keys: texts, NotStored: k.notStored}, nil
}
