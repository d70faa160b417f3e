package keystore

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"serf/agent/internal/logtext"
	"serf/agent/journal"
	"serf/agent/shared/file"
	"serf/transport/envelope"
)

const (
	// keyUsageMax is the number of messages that all members together may encrypt with one AES-GCM
	// key (NIST SP 800-38D, section 8.3).
	keyUsageMax = 1 << 32
	// keyReserveMax is the maximum difference between the count in the file and the true count: see
	// keyUsage.reserve.
	keyReserveMax = 1 << 18
	// keyReserveFirst is this difference after a start, when the size of the cluster is not known
	// yet.
	keyReserveFirst = 1 << 11
	// keyReserveCrashes is the number of crashes after which the limit is reached even if no
	// messages were encrypted.
	keyReserveCrashes = 128
	// keyCountsMax is the number of stored counts above which those of removed keys are dropped.
	keyCountsMax = 64
	// keyUsageFileBytesMax is the maximum size of the file. The counts of 1,000 keys are shorter.
	keyUsageFileBytesMax = 128 << 10
	// keyUsageSuffix is appended to the name of the keyring file or snapshot.
	keyUsageSuffix = ".sealed"
)

// keyUsage counts the messages encrypted with each primary key, over restarts if there is a file.
// The file contains a JSON object with counts by fingerprint. They are never below the true counts.
// One more entry records the configured key: see NoteConfigured.
type keyUsage struct {
	file    file.Writer // Path is empty without a file
	log     *journal.Journal
	limited bool // the cipher has a limit of messages per key

	count atomic.Uint64 // messages encrypted with the primary key
	// saveAt is the count at which the file is written next. save keeps it half a reserve below the
	// count in the file, so that the disk has time. add compares it for equality, so that only one
	// goroutine saves; it must therefore be above count while messages are encrypted.
	saveAt  atomic.Uint64
	members atomic.Uint64 // number of members that encrypt with the key; 0 counts as 1
	warned  atomic.Bool   // the warning about the primary key was logged

	mu  sync.Mutex
	key string // fingerprint of the primary key; empty without one
	// counts has the content of the file, by fingerprint. With a file, the entry of key includes
	// the reserve, and count has the true number.
	counts map[string]uint64
}

// keyUsagePath returns the path of the file next to the keyring file or snapshot, or "".
func (c *Config) keyUsagePath() string {
	switch {
	case c.Ring.Len() == 0:
		return ""
	case c.KeyringFile != "":
		return c.KeyringFile + keyUsageSuffix
	case c.SnapshotPath != "":
		return c.SnapshotPath + keyUsageSuffix
	}
	return ""
}

// open reads the file. If that fails, all counts start at 0.
func (u *keyUsage) open(cfg *Config) {
	u.log, u.limited = cfg.Log, cfg.Cipher == envelope.AESGCM
	u.file.Path, u.file.Content = cfg.keyUsagePath(), u.encode
	logtext.Writes(&u.file, cfg.Log, "the encryption counter")
	u.counts = make(map[string]uint64)
	if u.file.Path == "" {
		return
	}
	counts, err := readKeyUsage(u.file.Path)
	if err != nil && isForeign(u.file.Path) {
		u.log.Printf(journal.Err, "agent", "not storing the encryption counter, because %s belongs to another program; "+
			"rename that file, and restart the agent", u.file.Path)
		u.file.Path = ""
		return
	}
	if err != nil {
		u.log.Printf(journal.Warn, "agent", "failed to read the encryption counter, starting at 0: %v", err)
		return
	}
	u.counts = counts
}

// isForeign reports whether the file at path is not even a damaged object with counts. It may be a
// copy of the keyring that another program has encrypted.
func isForeign(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, keyUsageFileBytesMax))
	// A sector that a crash has left unwritten reads as one of these bytes.
	head = slices.DeleteFunc(head, func(b byte) bool { return b == 0 || b == 0xff })
	text := strings.Join(strings.Fields(string(head)), "")
	return text != "" && (text[0] != '{' || strings.Contains(text, `:"`))
}

func readKeyUsage(path string) (map[string]uint64, error) {
	counts := make(map[string]uint64)
	text, err := file.Read(path, keyUsageFileBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return counts, nil
	}
	if err != nil {
		return nil, err
	}
	var stored map[string]uint64
	if err := file.UnmarshalText(text, &stored); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	maps.Copy(counts, stored) // stored is nil for the JSON value null
	return counts, nil
}

// fingerprint identifies a key without revealing it.
func fingerprint(key []byte) string {
	sum := sha256.Sum256(append([]byte("serf seal count\x00"), key...))
	return hex.EncodeToString(sum[:16])
}

// setPrimary continues the count of the primary key of ring. It does not wait for the disk.
func (u *keyUsage) setPrimary(ring *envelope.Keyring) {
	if ring.Len() == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	key := fingerprint(ring.Primary())
	if key == u.key {
		return
	}
	if u.key != "" {
		u.counts[u.key] = u.count.Load() // the old primary key no longer needs a reserve
	}
	u.dropRemoved(ring) // while u.key is still the old key, whose count it keeps
	u.key = key
	u.count.Store(u.counts[key])
	u.warned.Store(false)
	u.save(keyReserveFirst)
}

// limit returns the number of messages that this member may encrypt with a key if all members
// encrypt as many.
func (u *keyUsage) limit() uint64 { return keyUsageMax / max(u.members.Load(), 1) }

// reserve returns the difference between the count in the file and the true count. With it, the
// file is written rarely, and a crash never reduces the count.
func (u *keyUsage) reserve() uint64 {
	return max(min(u.limit()/keyReserveCrashes, keyReserveMax), 2)
}

// dropRemoved drops the counts of keys that are not in the ring if there are many.
func (u *keyUsage) dropRemoved(ring *envelope.Keyring) {
	if len(u.counts) <= keyCountsMax {
		return
	}
	known := map[string]bool{u.key: true} // a key file may still have the last primary key
	for _, key := range ring.Keys() {
		known[fingerprint(key)] = true
	}
	maps.DeleteFunc(u.counts, func(key string, _ uint64) bool { return !known[key] && !isConfiguredEntry(key) })
}

// save writes the counts in the background and adds reserve to that of the primary key. The caller
// holds u.mu.
func (u *keyUsage) save(reserve uint64) {
	n := u.count.Load() + reserve
	u.saveAt.Store(n - reserve/2)
	if u.file.Path != "" {
		u.counts[u.key] = n
		u.file.Update()
	}
}

// encode returns the content of the file.
func (u *keyUsage) encode() []byte {
	u.mu.Lock()
	defer u.mu.Unlock()
	text, err := json.Marshal(u.counts)
	if err != nil {
		panic(err) // cannot happen for numbers
	}
	return text
}

// close writes the true counts. Nothing may be encrypted afterwards.
func (u *keyUsage) close() {
	u.mu.Lock()
	if u.key != "" {
		u.save(0)
	}
	u.mu.Unlock()
	u.file.Close()
}

// add counts one message in a cluster with the given number of members.
func (u *keyUsage) add(members int) {
	u.members.Store(uint64(members))
	n := u.count.Add(1)
	if u.limited && n >= u.limit() {
		isFirst := u.warned.CompareAndSwap(false, true)
		if isFirst {
			u.log.Printf(journal.Warn, "agent", "this agent has encrypted %d messages with the current key. "+
				"If all %d members have done the same, AES-GCM has reached its limit: change the key (serf keys), "+
				"or use the cipher %v", n, members, envelope.XChaCha20)
		}
	}
	if n == u.saveAt.Load() {
		u.mu.Lock()
		u.save(u.reserve())
		u.mu.Unlock()
	}
}
