package membership

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"serf/eventbus"
)

const (
	// keysMax is the maximum number of keys in a keyring. Each received packet may be tried with
	// all of them.
	keysMax = 1024
	// keyChangesMax is the maximum number of changes that wait for KeysStored.
	keyChangesMax = 64
)

// Reasons why a key operation fails on a member. The texts are sent to the member that started it,
// and are those of HashiCorp Serf where it has one.
var (
	errKeyOff     = errors.New("No keyring to modify (encryption not enabled)")
	errKeyListOff = errors.New("Keyring is empty (encryption not enabled)")
	errKeySize    = errors.New("key size must be 16, 24 or 32 bytes")
	errKeyMissing = errors.New("requested key is not in the keyring")
	errKeyPrimary = errors.New("removing the primary key is not allowed")
	errKeyLater   = errors.New("a concurrent request has set another primary key")
	errKeysFull   = fmt.Errorf("keyring is full (%d keys)", keysMax)
	errKeysNone   = errors.New("keyring is empty (encryption cannot be disabled)")
	errKeysBusy   = errors.New("too many key changes in progress")
)

// ErrKeysInMemory tells KeysStored that the driver has no file for keys. The change succeeds, and
// its result names the member.
var ErrKeysInMemory = errors.New("keys are kept in memory only")

// keyring holds the keys of the gossip encryption. A list of keys is never modified once it was
// returned.
type keyring struct {
	list       [][]byte // the primary key first; nil: encryption is disabled
	generation uint64   // of list
	notStored  bool     // a restart would bring other keys
	pending    []pendingKeyChange
	lastUse    eventbus.QueryID // the query that set the primary key
}

// pendingKeyChange is a change that waits for KeysStored.
type pendingKeyChange struct {
	generation uint64
	query      eventbus.QueryID
	isLocal    bool // SetKeys has made the change, instead of a query
	token      Token
}

func cloneKeys(keys [][]byte) [][]byte {
	c := slices.Clone(keys)
	for i := range c {
		c[i] = bytes.Clone(c[i])
	}
	return c
}

func checkKey(key []byte) error {
	switch len(key) {
	case 16, 24, 32:
		return nil
	}
	return errKeySize
}

// apply returns the keys after the named key operation, or the reason why it fails.
func (k *keyring) apply(name string, key []byte) ([][]byte, error) {
	if k.list == nil {
		return nil, errKeyOff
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
		return nil, errKeyPrimary
	case i < 0:
		return k.list, nil
	}
	return slices.Delete(slices.Clone(k.list), i, i+1), nil
}

func (k *keyring) install(key []byte, known bool) ([][]byte, error) {
	switch {
	case checkKey(key) != nil:
		return nil, errKeySize
	case known:
		return k.list, nil
	case len(k.list) >= keysMax:
		return nil, errKeysFull
	}
	return append(slices.Clone(k.list), bytes.Clone(key)), nil
}

// overtaken reports whether a later query than id has already set another primary key. If two
// members start such queries at the same time, the others receive them in different orders. All of
// them keep the key of the query with the later Lamport time, or with the higher ID.
func (k *keyring) overtaken(id eventbus.QueryID, key []byte) bool {
	later := cmp.Or(cmp.Compare(k.lastUse.LTime, id.LTime), cmp.Compare(k.lastUse.ID, id.ID)) > 0
	return later && !bytes.Equal(k.list[0], key)
}

// InstallKey adds key to the keyrings of all members. Done contains the KeyResult; its Err is set
// if a member failed or did not respond.
//
// It returns the errors of Query. In these cases nothing has changed.
func (c *Cluster) InstallKey(now time.Time, token Token, key []byte, relay uint8) error {
	return c.keyOperation(now, token, eventbus.QueryInstallKey, key, relay)
}

// UseKey makes key the primary key of all members. It must be installed. Otherwise UseKey is like
// InstallKey.
func (c *Cluster) UseKey(now time.Time, token Token, key []byte, relay uint8) error {
	return c.keyOperation(now, token, eventbus.QueryUseKey, key, relay)
}

// RemoveKey removes key from the keyrings of all members. It must not be the primary key. Otherwise
// RemoveKey is like InstallKey.
func (c *Cluster) RemoveKey(now time.Time, token Token, key []byte, relay uint8) error {
	return c.keyOperation(now, token, eventbus.QueryRemoveKey, key, relay)
}

// ListKeys requests the keys of all members. Otherwise it is like InstallKey.
func (c *Cluster) ListKeys(now time.Time, token Token, relay uint8) error {
	return c.keyOperation(now, token, eventbus.QueryListKeys, []byte{}, relay)
}

func (c *Cluster) keyOperation(now time.Time, token Token, name string, key []byte, relay uint8) error {
	result := &KeyResult{
		Messages: make(map[string]string), Keys: make(map[string]int), PrimaryKeys: make(map[string]int),
		NumNodes: c.presentCount(),
	}
	_, err := c.startQuery(now, &QueryParams{
		Name: name, Payload: eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key}),
		RelayFactor: relay, MembersOnly: true,
	}, runningQuery{purpose: purposeKeys, token: token, keys: result})
	c.endInput(now)
	return err
}

// onKeyQuery changes the keyring. The response follows once the driver has stored the keys, or
// immediately if the operation fails.
func (c *Cluster) onKeyQuery(now time.Time, e *eventbus.Event) {
	m, err := eventbus.DecodeKeyRequest(e.Payload)
	if err != nil {
		c.respondKeyOperation(now, e.QueryID(), "", false, errors.New(""))
		return
	}
	k := &c.keys
	keys, err := k.apply(e.Name, m.Key)
	use := e.Name == eventbus.QueryUseKey
	switch {
	case err != nil:
	case use && k.overtaken(e.QueryID(), m.Key):
		err = errKeyLater
	case len(k.pending) >= keyChangesMax:
		err = errKeysBusy
	}
	if err != nil {
		c.respondKeyOperation(now, e.QueryID(), e.Name, false, err)
		return
	}
	if use {
		k.lastUse = e.QueryID()
	}
	c.changeKeys(keys, pendingKeyChange{query: e.QueryID()})
}

// SetKeys replaces the keys of the local member only. The first is the primary key. Done follows
// KeysStored.
//
// It returns ErrStopped, ErrBusy, or an error if the keys are invalid or encryption is disabled. In
// these cases nothing has changed.
func (c *Cluster) SetKeys(now time.Time, token Token, keys [][]byte) error {
	switch {
	case c.stopped():
		return ErrStopped
	case c.keys.list == nil:
		return errKeyOff
	case len(keys) == 0:
		return errKeysNone
	case len(keys) > keysMax:
		return errKeysFull
	case slices.ContainsFunc(keys, func(key []byte) bool { return checkKey(key) != nil }):
		return errKeySize
	case len(c.keys.pending) >= keyChangesMax:
		return ErrBusy
	}
	c.changeKeys(cloneKeys(keys), pendingKeyChange{isLocal: true, token: token})
	c.endInput(now)
	return nil
}

// changeKeys passes new keys to the driver. change waits until it has stored them.
func (c *Cluster) changeKeys(keys [][]byte, change pendingKeyChange) {
	k := &c.keys
	k.list, k.notStored = keys, true
	k.generation++
	change.generation = k.generation
	k.pending = append(k.pending, change)
	c.emit(Effect{Kind: EffectKeys, Keys: &KeyChange{Generation: k.generation, Keys: keys}})
}

// KeysStored reports that the driver uses the keys of a KeyChange and has stored them, or why
// storing them failed. The member that started the operation receives the result. If a later
// attempt succeeds, the driver reports the generation again. Unknown generations are ignored.
func (c *Cluster) KeysStored(now time.Time, generation uint64, err error) {
	if c.stopped() {
		return
	}
	if generation == c.keys.generation {
		c.keys.notStored = err != nil
	}
	notStored := err != nil
	if err == ErrKeysInMemory {
		err = nil
	}
	i := slices.IndexFunc(c.keys.pending, func(k pendingKeyChange) bool { return k.generation == generation })
	if i < 0 {
		return
	}
	change := c.keys.pending[i]
	c.keys.pending = slices.Delete(c.keys.pending, i, i+1)
	if change.isLocal {
		c.done(Done{Token: change.token, Err: err})
	} else {
		c.respondKeyOperation(now, change.query, "", notStored, err)
	}
	c.endInput(now)
}

// respondKeyOperation responds to a key operation that has succeeded, or failed with err. name is
// that of the query if the keyring has rejected the change.
func (c *Cluster) respondKeyOperation(now time.Time, id eventbus.QueryID, name string, notStored bool, err error) {
	response := eventbus.KeyResponse{Result: err == nil, NotStored: notStored}
	if err != nil {
		response.Message = err.Error()
	}
	if response.Message != "" {
		if err == errKeyOff {
			name = ""
		}
		c.notice(Notice{Kind: NoticeKeyRefused, Query: name, Err: err})
	}
	c.respondInternal(now, id, eventbus.AppendKeyResponse(nil, &response))
}

// onListQuery responds with the keys, truncated to the maximum length of a response.
func (c *Cluster) onListQuery(now time.Time, e *eventbus.Event) {
	if c.keys.list == nil {
		c.respondKeyOperation(now, e.QueryID(), "", false, errKeyListOff)
		return
	}
	texts := make([]string, len(c.keys.list))
	for i, key := range c.keys.list {
		texts[i] = base64.StdEncoding.EncodeToString(key)
	}
	head := eventbus.ResponseMessage{LTime: e.LTime, ID: e.ID, From: []byte(c.table.local)}
	payload := eventbus.KeyResponse{Keys: texts, NotStored: c.keys.notStored}.TruncatedList(head, c.cfg.QueryResponseSizeLimit)
	if payload == nil {
		c.notice(Notice{Kind: NoticeDropped, Err: fmt.Errorf("membership: key list: %w", eventbus.ErrTooLarge)})
		return
	}
	c.respondInternal(now, e.QueryID(), payload)
}

// add counts one response to a key operation.
func (r *KeyResult) add(from string, response []byte) {
	r.NumResp++
	m, err := eventbus.DecodeKeyResponse(response)
	if err != nil {
		r.NumErr++
		r.Messages[from] = err.Error()
		return
	}
	if !m.Result {
		r.NumErr++
	}
	if !m.Result || m.Message != "" {
		r.Messages[from] = m.Message
	}
	if m.NotStored {
		i, _ := slices.BinarySearch(r.NotStored, from)
		r.NotStored = slices.Insert(r.NotStored, i, from)
	}
	for _, key := range m.Keys {
		r.Keys[key]++
	}
	r.PrimaryKeys[m.PrimaryKey]++
}

// err returns an error unless all members have succeeded.
func (r *KeyResult) err() error {
	switch {
	case r.NumErr != 0:
		return fmt.Errorf("%d/%d nodes reported failure", r.NumErr, r.NumNodes)
	case r.NumResp != r.NumNodes:
		return fmt.Errorf("%d/%d nodes reported success", r.NumResp, r.NumNodes)
	}
	return nil
}
