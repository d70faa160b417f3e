package agent

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// keyUsageSuffix is appended to the name of the keyring file or snapshot.
const keyUsageSuffix = ".sealed"

func TestKeyUsageIsCountedOverRestarts(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		path := filepath.Join(t.TempDir(), "snapshot")
		with := func(c *Config) { c.Keyring, c.SnapshotPath = testKeyring(t, 'a'), path }
		a := w.start(1, with)
		w.checkWorks(a, 2)
		_ = a.Shutdown()
		if got, want := w.start(1, with).Encryption().Messages, a.Encryption().Messages; got < want || got > want+1000 || want == 0 {
			t.Errorf("got %d messages after a restart, and %d before", got, want)
		}
	})
}

// keyringWithUsage returns the path for a keyring file whose key 'a' has encrypted n messages.
func keyringWithUsage(t *testing.T, n uint64) string {
	path := filepath.Join(t.TempDir(), "keyring")
	sum := sha256.Sum256([]byte("serf seal count\x00" + strings.Repeat("a", 16)))
	testutil.WriteFile(t, path+keyUsageSuffix, fmt.Sprintf(`{"%x":%d}`, sum[:16], n))
	return path
}

func TestKeyUsageWarningAfterEachStart(t *testing.T) {
	path := keyringWithUsage(t, 1<<31+7)
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(2, func(c *Config) {
			c.Keyring = testKeyring(t, 'a')
			if c.Cluster.Swim.Name == "n1" {
				c.KeyringFile = path
			}
		})[0]
		w.pass(10 * time.Second)
		w.wantLine(a, "[WARN] agent: this agent has encrypted 21474836")
	})
}

// The limit of two members is 2^31 messages each. With three, it would long have been reached.
func TestKeyUsageLimitIgnoresDepartedMembers(t *testing.T) {
	path := keyringWithUsage(t, 1<<31-1000)
	withWorld(t, func(t *testing.T, w *world) {
		withKey := func(c *Config) { c.Keyring = testKeyring(t, 'a') }
		a := w.start(1, withKey, func(c *Config) { c.KeyringFile = path })
		addr := a.View().Local.Addr.String()
		replaced := w.start(2, withKey)
		w.join(replaced, addr)
		w.pass(time.Second)
		_ = replaced.Shutdown()
		w.awaitFailure(a, 2)
		w.join(w.start(3, withKey), addr)
		w.pass(10 * time.Minute)
		w.wantLine(a, "has encrypted 2147483648 messages with the current key. If all 2 members have done the same")
	})
}

func TestKeyUsageFileErrorsAreLogged(t *testing.T) {
	for name, content := range map[string]string{"damaged": "{\"x\":", "negative": `{"x":-1}`, "huge": strings.Repeat(" ", 1<<20)} {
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
