package keystore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"serf/agent/journal"
	"serf/membership"
	"serf/sim/testutil"
	"serf/transport/envelope"
)

func TestUnusableCounterFileCausesAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			prepare  func(path string)
			warnings int
		}{
			"missing":   {func(string) {}, 0},
			"invalid":   {func(path string) { testutil.WriteFile(t, path, `{"a": -1}`) }, 1},
			"too large": {func(path string) { testutil.WriteFile(t, path, "{}"+strings.Repeat(" ", keyUsageFileBytesMax)) }, 1},
		} {
			path := filepath.Join(t.TempDir(), "keyring")
			c.prepare(path + keyUsageSuffix)
			k := open(t, Config{KeyringFile: path})
			k.Close()
			testutil.Want(t, name, countLines(k.cfg.Log, "failed to read the encryption counter, starting at 0: "), c.warnings)
			testutil.Want(t, name+": the log names the file", countLines(k.cfg.Log, path), c.warnings)
		}
	})
}

func TestForeignFileInPlaceOfTheCounterIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, content := range []string{"age-encryption.org/v1\n", `{"kind": "SealedSecret"}`} {
			path := filepath.Join(t.TempDir(), "keyring")
			testutil.WriteFile(t, path+keyUsageSuffix, content)
			k := open(t, Config{KeyringFile: path})
			k.Close()
			testutil.CheckFile(t, path+keyUsageSuffix, content)
			testutil.Want(t, "errors", countLines(k.cfg.Log, "belongs to another program"), 1)
		}
	})
}

func TestFileIsAheadOfTheCountFromTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "keyring")
		k := open(t, Config{KeyringFile: path})
		defer k.Close()
		want := func(count int) {
			t.Helper()
			testutil.CheckFile(t, path+keyUsageSuffix, fmt.Sprintf(`{"%s":%d}`, fingerprint(k.Ring().Primary()), count))
		}
		want(keyReserveFirst)
		for range keyReserveFirst {
			k.CountMessage(0)
		}
		k.usage.file.Flush()
		want(keyReserveFirst/2 + keyReserveMax)
	})
}

func TestCountOfAKeyLastsWhileItIsInTheKeyring(t *testing.T) {
	k, a := open(t, Config{}), testKeyring(t, 'a').Primary()
	defer k.Close()
	k.CountMessage(1)
	for i := range 2 * keyCountsMax {
		k.Apply(membership.KeyChange{Keys: [][]byte{testKeyring(t, byte(128+i)).Primary(), a}})
	}
	k.Apply(membership.KeyChange{Keys: [][]byte{a}})
	testutil.Want(t, "messages", k.Messages(), 1)
}

func TestLimitOfAKeyIsReportedOnceAndOnlyForAESGCM(t *testing.T) {
	const members = keyUsageMax >> 2 // each may encrypt four messages
	for cipher, want := range map[envelope.Cipher]int{envelope.AESGCM: 1, envelope.XChaCha20: 0} {
		k := open(t, Config{Cipher: cipher})
		for range 10 {
			k.CountMessage(members)
			k.Apply(membership.KeyChange{Keys: k.Ring().Keys()})
		}
		k.Close()
		testutil.Want(t, fmt.Sprint(cipher), countLines(k.cfg.Log, "has reached its limit"), want)
	}
}

func TestAgentWithoutKeysWritesNoCounter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		Open(Config{SnapshotPath: filepath.Join(dir, "snapshot")}, nil).Close()
		if files, err := os.ReadDir(dir); len(files) > 0 || err != nil {
			t.Errorf("got %v, %v", files, err)
		}
	})
}

func TestKeyUsageIsCountedOverRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
				k.set(testKeyring(t, 'b'))
				if k.Messages() != 0 {
					t.Errorf("with another key got %d messages, want none", k.Messages())
				}
				k.Close()
			}
		}
	})
}

// Whenever an agent is killed, its file must not contain less than the true count.
func TestCrashDoesNotReduceKeyUsage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
	})
}

func TestUsageOfRemovedKeysIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := open(t, Config{KeyringFile: filepath.Join(t.TempDir(), "keyring")})
		for i := range 3 * keyCountsMax {
			k.set(testKeyring(t, byte(i)))
		}
		k.Close()
		if n := len(k.usage.counts); n > keyCountsMax+1 {
			t.Errorf("%d keys are remembered, want %d at most", n, keyCountsMax+1)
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
