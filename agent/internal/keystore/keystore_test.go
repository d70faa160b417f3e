package keystore

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/journal"
	"serf/membership"
	"serf/sim/testutil"
	"serf/transport/envelope"
)

func testKeyring(t *testing.T, b byte) *envelope.Keyring {
	t.Helper()
	ring, err := envelope.NewKeyring(nil, bytes.Repeat([]byte{b}, 16))
	testutil.Require(t, err)
	return ring
}

// open returns a Store with the key a, which the caller must close.
func open(t *testing.T, cfg Config) *Store {
	cfg.Ring, cfg.Log = testKeyring(t, 'a'), journal.New(journal.Options{})
	return Open(cfg, t.Context().Done())
}

// countLines returns the number of lines that contain text.
func countLines(log *journal.Journal, text string) int {
	return len(slices.DeleteFunc(log.Tail(), func(l journal.Line) bool { return !strings.Contains(l.Text, text) }))
}

func TestChangeIsConfirmedWhenItIsInTheFile(t *testing.T) {
	change := membership.KeyChange{Generation: 7, Keys: testKeyring(t, 'b').Keys()}
	path := filepath.Join(t.TempDir(), "keyring")
	k := open(t, Config{KeyringFile: path})
	defer k.Close()
	if _, done := k.Apply(change); done || k.Ring().Primary()[0] != 'b' {
		t.Fatalf("done: %v, with the key %q", done, k.Ring().Primary())
	}
	if w := <-k.Writes(); w != (Write{Generation: 7}) {
		t.Errorf("got %v", w)
	}
	testutil.CheckFile(t, path, string(Encode(change.Keys)))

	inMemory := open(t, Config{})
	defer inMemory.Close()
	if w, done := inMemory.Apply(change); !done || w != (Write{7, membership.ErrKeysInMemory}) {
		t.Errorf("without a file: got %v, %v", w, done)
	}
}

func TestHungKeyringFileDoesNotBlockClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, disk := open(t, Config{KeyringFile: filepath.Join(t.TempDir(), "keyring")}), make(chan struct{})
		defer k.file.Flush() // before the folder is removed
		defer close(disk)
		k.file.Content = func() []byte { <-disk; return nil }
		k.Apply(membership.KeyChange{Keys: testKeyring(t, 'b').Keys()})
		select {
		case w := <-k.Writes():
			t.Errorf("got %v although the key is not in the file", w)
		case <-time.After(time.Second):
		}
		k.Close()
		if n := countLines(k.cfg.Log, "[ERR] agent: failed to write the keyring file: the disk has not answered within 5s"); n != 1 {
			t.Errorf("got %d lines about the disk in %v", n, k.cfg.Log.Tail())
		}
	})
}

func TestKeyUsageIsCountedOverRestarts(t *testing.T) {
	dir := t.TempDir()
	for _, cfg := range []Config{{KeyringFile: filepath.Join(dir, "keyring")}, {SnapshotPath: filepath.Join(dir, "snapshot")}} {
		k := open(t, cfg)
		k.usage.count.Add(5_000_000)
		k.Close()
		for range 2 {
			k = open(t, cfg)
			if got := k.Messages(); got != 5_000_000 {
				t.Errorf("after a restart got %d messages, want 5000000", got)
			}
			if k.set(testKeyring(t, 'b')); k.Messages() != 0 {
				t.Errorf("with another key got %d messages, want none", k.Messages())
			}
			k.Close()
		}
	}
}

// Whenever an agent is killed, its file must not contain less than the true count.
func TestCrashDoesNotReduceKeyUsage(t *testing.T) {
	k := open(t, Config{KeyringFile: filepath.Join(t.TempDir(), "keyring")})
	defer k.Close()
	reserve := uint64(keyReserveFirst)
	for range 5 {
		k.usage.file.Flush()
		counts, err := readKeyUsage(k.usage.file.Path)
		testutil.Require(t, err)
		if file, now := counts[k.usage.key], k.Messages(); file < now+reserve/2 || file > now+reserve {
			t.Fatalf("the file has %d after %d messages, want it ahead by %d to %d", file, now, reserve/2, reserve)
		}
		k.usage.count.Store(k.usage.saveAt.Load() - 1)
		k.CountMessage(1)
		reserve = k.usage.reserve()
	}
}

func TestUsageOfRemovedKeysIsDropped(t *testing.T) {
	k := open(t, Config{KeyringFile: filepath.Join(t.TempDir(), "keyring")})
	for i := range 3 * keyCountsMax {
		k.set(testKeyring(t, byte(i)))
	}
	k.Close()
	if n := len(k.usage.counts); n > keyCountsMax+1 {
		t.Errorf("%d keys are remembered, want %d at most", n, keyCountsMax+1)
	}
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

func TestKeyringFileVectors(t *testing.T) {
	var vs []struct {
		Name  string
		Steps []struct {
			Keys [][]byte
			File *string
		}
	}
	testutil.ReadVectors(t, "keyring.json", &vs)
	ran := 0
	for _, v := range vs {
		for i, s := range v.Steps {
			if s.File == nil {
				continue // nothing was changed
			}
			ran++
			if got := string(Encode(s.Keys)); got != *s.File {
				t.Errorf("%s: step %d: got %q, want %q", v.Name, i, got, *s.File)
			}
		}
	}
	if ran == 0 {
		t.Error("no vector has a file")
	}
}

// FuzzDecodeKeys checks that decoded keys can be encoded and decoded again.
func FuzzDecodeKeys(f *testing.F) {
	f.Add([]byte(`["MDEyMzQ1Njc4OWFiY2RlZg==","ZmVkY2JhOTg3NjU0MzIxMA=="]`))
	f.Add([]byte(`[null,"="]`))
	f.Add([]byte("[" + strings.Repeat(`"",`, 2000) + `""]`))
	f.Fuzz(func(t *testing.T, b []byte) {
		var keys [][]byte
		var err error
		testutil.CheckMemory(t, len(b), func() { keys, err = Decode(b) })
		if err != nil {
			return
		}
		total := 0
		for _, k := range keys {
			total += len(k)
		}
		if len(keys) == 0 || total > len(b) {
			t.Errorf("%d keys of %d bytes out of %d", len(keys), total, len(b))
		}
		if again, err := Decode(Encode(keys)); err != nil || !slices.EqualFunc(again, keys, bytes.Equal) {
			t.Errorf("%x became %x, %v", keys, again, err)
		}
	})
}
