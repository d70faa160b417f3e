package agent

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"serf/agent/file"
	"serf/agent/internal/force"
	"serf/agent/journal"
	"serf/membership"
	"serf/transport/envelope"
)

// keys holds the encryption keys of an agent.
type keys struct {
	ring  atomic.Pointer[envelope.Keyring]
	file  file.Writer // Path is empty without a keyring file
	usage keyUsage

	initial    *Keyring      // a restart without a keyring file brings it back
	generation atomic.Uint64 // of ring; stored after it

	writes   chan keyWrite // finished writes of file, for the event loop
	changing chan struct{} // holds a token while a key operation of this agent is in progress
}

// keyWrite is the result of writing the keyring file after a change.
type keyWrite struct {
	generation uint64 // of the change
	err        error
}

// open prepares the keyring file. stopped is closed when the event loop has stopped.
func (k *keys) open(cfg *Config, stopped <-chan struct{}) {
	k.writes, k.changing = make(chan keyWrite), make(chan struct{}, 1)
	k.file.Path, k.initial = cfg.KeyringFile, cfg.Keyring
	logWrites(&k.file, cfg.Log, "the keyring file")
	var written uint64 // the file has this generation or a later one
	k.file.Content = func() []byte {
		written = k.generation.Load()
		return encodeKeys(k.ring.Load().Keys())
	}
	logRepair := k.file.Repaired
	k.file.Repaired = func() {
		logRepair()
		k.report(keyWrite{written, nil}, stopped)
	}
	k.usage.open(cfg)
	k.set(cfg.Keyring)
	k.usage.file.Flush()
}

// report passes w to the event loop.
func (k *keys) report(w keyWrite, stopped <-chan struct{}) {
	select {
	case k.writes <- w:
	case <-stopped:
	}
}

// set replaces the keyring for all packets and streams from now on.
func (k *keys) set(ring *envelope.Keyring) {
	k.ring.Store(ring)
	k.usage.setPrimary(ring)
}

// Keyring returns the current keys. It is empty without encryption.
func (a *Agent) Keyring() *Keyring { return a.keys.ring.Load() }

// SetKeyring replaces the keys of this member only, for programs that distribute keys themselves.
// It returns when they are in use and in [Config.KeyringFile]. To replace a key without an
// interruption, complete each step on all members before the next one: add the new key, make it the
// primary key, remove the old one. Encryption cannot be enabled or disabled this way.
func (a *Agent) SetKeyring(ctx context.Context, ring *Keyring) error {
	keys := ring.Keys()
	_, err := a.do(ctx, command{begin: func(l *loop, now time.Time, tok membership.Token) error {
		return l.cluster.SetKeys(now, tok, keys)
	}})
	return err
}

// ForceKeys returns a context with which operations on the keys of all members proceed although the
// view is doubtful or members do not respond, for example to remove a leaked key. Members that miss
// the change may be locked out. The clients of package rpc pass it on to their agent.
func ForceKeys(ctx context.Context) context.Context { return force.With(ctx) }

// InstallKey adds a key of 16, 24 or 32 bytes, in base64, to the keyring of all members. To replace
// a key, continue with [Agent.UseKey] and [Agent.RemoveKey]. If some members fail or do not
// respond, it returns both a result and an error. So it does with [ErrDoubtfulView]; the result
// then names the missing members.
func (a *Agent) InstallKey(ctx context.Context, key string) (*KeyResult, error) {
	return a.changeKeys(ctx, "key installation", key, nil, (*membership.Cluster).InstallKey)
}

// UseKey makes an installed key the primary key of all members, which encrypts messages. It returns
// the same errors as [Agent.InstallKey]. It changes nothing if an alive member lacks the key or
// does not respond; the result then names these members.
func (a *Agent) UseKey(ctx context.Context, key string) (*KeyResult, error) {
	return a.changeKeys(ctx, "primary key change", key, checkUse, (*membership.Cluster).UseKey)
}

// RemoveKey removes a key that is not the primary key from the keyring of all members. It returns
// the same errors as [Agent.InstallKey]. It changes nothing if an alive member encrypts with the
// key or does not respond; the result then names these members.
func (a *Agent) RemoveKey(ctx context.Context, key string) (*KeyResult, error) {
	return a.changeKeys(ctx, "key removal", key, checkRemove, (*membership.Cluster).RemoveKey)
}

// ListKeys lists the keys of all members. It returns the same errors as [Agent.InstallKey].
func (a *Agent) ListKeys(ctx context.Context) (*KeyResult, error) {
	if result, err := a.checkView(ctx, 1); err != nil {
		return result, err
	}
	done, err := a.do(ctx, command{begin: func(l *loop, now time.Time, tok membership.Token) error {
		a.log.Printf(journal.Info, "agent", "Initiating key listing")
		return l.cluster.ListKeys(now, tok, 0)
	}})
	return done.Keys, err
}

// keyOperation is a method of membership.Cluster that starts a key operation.
type keyOperation func(c *membership.Cluster, now time.Time, tok membership.Token, key []byte, relay uint8) error

// changeKeys runs a key operation on all members if they pass check, which can be nil. what names
// the operation in log lines. Operations run one at a time, even if the caller gives up: members
// might otherwise apply them in the wrong order.
func (a *Agent) changeKeys(ctx context.Context, what, key string, check keyCheck, operation keyOperation) (
	*KeyResult, error,
) {
	raw, err := base64.StdEncoding.DecodeString(key)
	if err != nil {
		return nil, err
	}
	select {
	case a.keys.changing <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-a.stopped:
		return nil, ErrClosed
	}
	if result, err := a.checkKeyChange(ctx, raw, check); err != nil {
		<-a.keys.changing
		a.log.Printf(journal.Warn, "agent", "%s not started: %v", what, err)
		return result, err
	}
	reply, err := a.submit(ctx, command{begin: func(l *loop, now time.Time, tok membership.Token) error {
		a.log.Printf(journal.Info, "agent", "Initiating %s", what)
		return operation(l.cluster, now, tok, raw, 0)
	}})
	if err != nil {
		<-a.keys.changing
		return nil, err
	}
	finished := make(chan result, 1)
	go func() {
		r := a.await(context.Background(), reply)
		<-a.keys.changing
		finished <- r
	}()
	select {
	case r := <-finished:
		return r.done.Keys, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// onKeys applies changed keys and writes them to the keyring file. The state machine confirms the
// change to other members after the write.
func (l *loop) onKeys(change membership.KeyChange) {
	a := l.agent
	ring, err := envelope.NewKeyring(change.Keys, change.Keys[0])
	if err != nil {
		l.keyWrites = append(l.keyWrites, keyWrite{change.Generation, err})
		return
	}
	a.keys.set(ring)
	a.keys.generation.Store(change.Generation)
	if a.keys.file.Path != "" {
		a.writeKeys(change.Generation)
		return
	}
	if !slices.EqualFunc(change.Keys, a.keys.initial.Keys(), bytes.Equal) {
		err = membership.ErrKeysInMemory
		a.log.PrintfLimited("keys in memory", journal.Warn, "agent",
			"encryption keys changed in memory only; set keyring_file to keep them after a restart")
	}
	l.keyWrites = append(l.keyWrites, keyWrite{change.Generation, err})
}

// writeKeys writes the keyring file in the background and then informs the event loop.
func (a *Agent) writeKeys(generation uint64) {
	w := a.keys.file.Update()
	go func() {
		<-w.Done()
		err := w.Err()
		if err != nil {
			err = fmt.Errorf("failed to write the keyring file: %w; "+
				"the change is in effect, and the agent keeps trying", err)
		}
		a.keys.report(keyWrite{generation, err}, a.stopped)
	}()
}

// CreateKeyringFile creates a keyring file with keys, the primary key first. It fails if the file
// exists.
func CreateKeyringFile(path string, keys [][]byte) error { return file.Create(path, encodeKeys(keys)) }

// keyringFileBytesMax is the maximum size of a keyring file. It is far more than any keyring needs.
const keyringFileBytesMax = 8 << 20

// ReadKeyringFile returns the keys in a file that [CreateKeyringFile] has created. If path is also
// [Config.KeyringFile], the agent updates the file when keys change. If the file does not exist,
// the error matches fs.ErrNotExist.
func ReadKeyringFile(path string) (*Keyring, error) {
	if _, err := os.Stat(path); err != nil { // HashiCorp Serf prints this error without a prefix
		return nil, err
	}
	content, err := file.Read(path, keyringFileBytesMax)
	if err != nil {
		//lint:ignore ST1005 scripts match on this text
		return nil, fmt.Errorf("Failed to read keyring file: %w", err)
	}
	keys, err := decodeKeys(content)
	if err != nil {
		return nil, err
	}
	ring, err := envelope.NewKeyring(keys, keys[0])
	if err != nil {
		//lint:ignore ST1005 scripts match on this text
		return nil, fmt.Errorf("Failed to restore keyring: %w", err)
	}
	return ring, nil
}

// decodeKeys returns the keys in the content of a keyring file. There is at least one. It does not
// check their length.
func decodeKeys(content []byte) ([][]byte, error) {
	var texts []string
	if err := file.UnmarshalText(content, &texts); err != nil {
		//lint:ignore ST1005 scripts match on this text
		return nil, fmt.Errorf("Failed to decode keyring file: %w", err)
	}
	if len(texts) == 0 {
		//lint:ignore ST1005 scripts match on this text
		return nil, errors.New("Keyring file contains no keys")
	}
	keys := make([][]byte, len(texts))
	for i, text := range texts {
		var err error
		if keys[i], err = base64.StdEncoding.DecodeString(text); err != nil {
			//lint:ignore ST1005 scripts match on this text
			return nil, fmt.Errorf("Failed to decode key from keyring: %w", err)
		}
	}
	return keys, nil
}

// encodeKeys returns the content of a keyring file.
func encodeKeys(keys [][]byte) []byte {
	texts := make([]string, len(keys))
	for i, k := range keys {
		texts[i] = base64.StdEncoding.EncodeToString(k)
	}
	b, err := json.MarshalIndent(texts, "", "  ")
	if err != nil {
		panic(err) // cannot happen for strings
	}
	return b
}
