package agent

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"serf/agent/journal"
	"serf/sim/testutil"
)

// encryptedMessages returns the number of messages that a has encrypted with its primary key.
func encryptedMessages(t *testing.T, a *Agent) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(a.Stats()["encryption"]["messages_sealed"], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestKeyUsageIsCountedOverRestarts(t *testing.T) {
	for _, other := range []string{"keyring", "snapshot"} {
		t.Run(other, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), other)
			with := func(c *Config) {
				c.Keyring = testKeyring(t, 'a')
				if other == "keyring" {
					c.KeyringFile = path
				} else {
					c.SnapshotPath = path
				}
			}
			withWorld(t, func(t *testing.T, w *world) {
				a := w.start(1, with)
				a.keys.usage.count.Add(5_000_000)
				_ = a.Shutdown()
				b := w.start(1, with)
				if got := encryptedMessages(t, b); got < 5_000_000 || got > 5_001_000 {
					t.Errorf("after a restart got %d messages, want 5000000 and few more", got)
				}
				b.keys.set(testKeyring(t, 'b'))
				if got := encryptedMessages(t, b); got > 1000 {
					t.Errorf("with another key got %d messages, want few", got)
				}
				_ = b.Shutdown()
				if got := encryptedMessages(t, w.start(1, with)); got < 5_000_000 || got > 5_001_000 {
					t.Errorf("with the first key again got %d messages, want 5000000 and few more", got)
				}
			})
		})
	}
}

// Whenever an agent is killed, its file must not contain less than the true count.
func TestCrashDoesNotReduceKeyUsage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keyring")
	inFile := func(a *Agent) uint64 {
		a.keys.usage.file.Flush()
		counts, err := readKeyUsage(path + keyUsageSuffix)
		if err != nil {
			t.Fatal(err)
		}
		return counts[a.keys.usage.key]
	}
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, func(c *Config) { c.Keyring, c.KeyringFile = testKeyring(t, 'a'), path })
		for i := range 5 {
			reserve := a.keys.usage.reserve()
			if i == 0 {
				reserve = keyReserveFirst
			}
			if file, now := inFile(a), a.keys.usage.count.Load(); file < now+reserve/2 || file > now+reserve {
				t.Fatalf("the file has %d after %d messages, want it ahead by %d to %d", file, now, reserve/2, reserve)
			}
			a.keys.usage.count.Store(a.keys.usage.saveAt.Load() - 1)
			a.countEncryption()
		}
	})
}

// The limit of a key applies to all members together. The limit of each member becomes lower when
// the cluster grows.
func TestKeyUsageWarningDependsOnClusterSize(t *testing.T) {
	const line = "AES-GCM has reached its limit"
	for members, limit := range map[int]uint64{1: 1 << 32, 4: 1 << 30, 100: 42_949_672, 10_000: 429_496} {
		s := new(keyUsage)
		s.open(&Config{Log: journal.New(journal.Options{})})
		s.setPrimary(testKeyring(t, 'a'))
		for n := limit - 2; n < limit+2; n++ {
			s.count.Store(n - 1)
			s.add(members)
			if got, want := countLines(s.log, line), int(min(n/limit, 1)); got != want {
				t.Errorf("%d members, message %d: got %d warnings, want %d", members, n, got, want)
			}
		}
		if crashes := limit / s.reserve(); crashes < keyReserveCrashes {
			t.Errorf("%d members: %d crashes are enough for a warning", members, crashes)
		}
		s.setPrimary(testKeyring(t, 'b'))
		s.add(members)
		if got := countLines(s.log, line); got != 1 {
			t.Errorf("%d members, another key: got %d warnings, want 1", members, got)
		}
		s.count.Store(limit / 2)
		s.add(members)
		s.add(2*members + 1)
		if got := countLines(s.log, line); got != 2 {
			t.Errorf("%d members, twice as many: got %d warnings, want 2", members, got)
		}
	}
}

func TestKeyUsageWarningAfterEachStart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keyring")
	key := fingerprint([]byte(strings.Repeat("a", 16)))
	if err := os.WriteFile(path+keyUsageSuffix, fmt.Appendf(nil, `{%q:%d}`, key, uint64(keyUsageMax/2+7)), 0o600); err != nil {
		t.Fatal(err)
	}
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(2, func(c *Config) {
			if c.Keyring = testKeyring(t, 'a'); c.Cluster.Swim.Name == "n1" {
				c.KeyringFile = path
			}
		})[0]
		w.pass(10 * time.Second)
		w.wantLine(a, "[WARN] agent: this agent has encrypted 21474836")
	})
}

func TestKeyUsageFileErrorsAreLogged(t *testing.T) {
	for name, content := range map[string]string{"damaged": "{\"x\":", "negative": `{"x":-1}`, "huge": strings.Repeat(" ", keyUsageFileBytesMax+1)} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "keyring")
			if err := os.WriteFile(path+keyUsageSuffix, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			withWorld(t, func(t *testing.T, w *world) {
				a := w.start(1, func(c *Config) { c.Keyring, c.KeyringFile = testKeyring(t, 'a'), path })
				w.wantLine(a, "[WARN] agent: failed to read the encryption counter, starting at 0: "+path+keyUsageSuffix)
				w.checkWorks(a, 2)
			})
			var counts map[string]uint64
			if text, err := os.ReadFile(path + keyUsageSuffix); err != nil || json.Unmarshal(text, &counts) != nil || len(counts) != 1 {
				t.Errorf("the file was not mended: %s, %v", text, err)
			}
		})
	}
	withWorld(t, func(t *testing.T, w *world) {
		path := filepath.Join(t.TempDir(), "keyring")
		testutil.WriteFile(t, path+keyUsageSuffix, "null") // JSON, and no counts
		w.checkWorks(w.start(1, func(c *Config) { c.Keyring, c.KeyringFile = testKeyring(t, 'a'), path }), 2)
	})
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, func(c *Config) {
			c.Keyring, c.KeyringFile = testKeyring(t, 'a'), filepath.Join(t.TempDir(), "missing", "keyring")
		})
		w.wantLine(a, "[ERR] agent: failed to write the encryption counter: ")
		w.checkWorks(a, 2)
	})
}

func TestUsageOfRemovedKeysIsDropped(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, func(c *Config) { c.Keyring, c.KeyringFile = testKeyring(t, 'a'), filepath.Join(t.TempDir(), "keyring") })
		for i := range 3 * keyCountsMax {
			a.keys.set(testKeyring(t, byte(i%200)+1))
			w.pass(time.Millisecond)
		}
		if n := len(a.keys.usage.counts); n > keyCountsMax+1 {
			t.Errorf("%d keys are remembered, want %d at most", n, keyCountsMax+1)
		}
	})
}
