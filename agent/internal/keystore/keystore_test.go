package keystore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/views"
	"serf/agent/journal"
	"serf/eventbus"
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
	synctest.Test(t, func(t *testing.T) {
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
	})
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
		if n := countLines(k.cfg.Log, "[ERR] agent: failed to write the keyring file: the disk did not respond within 5s"); n != 1 {
			t.Errorf("got %d lines about the disk in %v", n, k.cfg.Log.Tail())
		}
	})
}

func TestKeyringFileVectors(t *testing.T) {
	var vs []struct {
		Name  string
		Steps []struct {
			Keys [][]byte
			File *string
		}
	}
	testutil.ReadVectorsOf(t, "../../../membership/internal/keyring", "keyring.json", &vs)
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
	f.Add([]byte("[" + strings.Repeat("1,", 32<<10) + "1]"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var keys [][]byte
		var err error
		testutil.CheckMemoryLimit(t, len(b), 128*len(b)+64<<10, func() { keys, err = Decode(b) })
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

func TestFailedWriteIsReportedAndLaterConfirmed(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	synctest.Test(t, func(t *testing.T) {
		k := open(t, Config{KeyringFile: filepath.Join(dir, "keyring")})
		defer k.Close()
		k.Apply(membership.KeyChange{Generation: 7, Keys: testKeyring(t, 'b').Keys()})
		if w := <-k.Writes(); w.Generation != 7 || !strings.HasSuffix(fmt.Sprint(w.Err), "the change is in effect, and the agent will keep retrying") {
			t.Errorf("got %v", w)
		}
		testutil.Require(t, os.Mkdir(dir, 0o700))
		testutil.Want(t, "after the repair", <-k.Writes(), Write{Generation: 7})
		for _, text := range []string{"the keyring file is up to date again", "failed to write the encryption counter"} {
			testutil.Want(t, text, countLines(k.cfg.Log, text), 1)
		}
	})
}

func TestOnlyKeysThatARestartWouldLoseCauseAWarning(t *testing.T) {
	k := open(t, Config{})
	defer k.Close()
	if w, done := k.Apply(membership.KeyChange{Keys: [][]byte{[]byte("short")}}); !done || w.Err == nil || k.Ring().Len() != 1 {
		t.Errorf("an invalid key: got %v, %v and %d keys", w, done, k.Ring().Len())
	}
	if w, _ := k.Apply(membership.KeyChange{Keys: testKeyring(t, 'a').Keys()}); w.Err != nil || len(k.cfg.Log.Tail()) > 0 {
		t.Errorf("the configured key: got %v, and the log %v", w, k.cfg.Log.Tail())
	}
	k.Apply(membership.KeyChange{Keys: testKeyring(t, 'b').Keys()})
	testutil.Want(t, "warnings", countLines(k.cfg.Log, "changed in memory only"), 1)
}

func TestInvalidKeyringFilesAreRejected(t *testing.T) {
	for content, want := range map[string]string{
		`{`: "Failed to decode keyring file: ", `[]`: "Keyring file contains no keys", `["!"]`: "Failed to decode key from keyring: ",
	} {
		if _, err := Decode([]byte(content)); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", content, err, want)
		}
	}
}

func TestMembersAreAskedAgainIfOneIsSilent(t *testing.T) {
	history := new(views.History)
	history.Publish(&membership.View{Members: []*membership.Member{
		{Name: "a", Status: eventbus.StatusAlive}, {Name: "b", Status: eventbus.StatusAlive}, {Name: "c", Status: eventbus.StatusFailed},
	}})
	for responses, want := range map[string]string{"ab": "[a b] <nil>", "a b": "[a b] <nil>", "a a": "[a] <nil>", "a": "[] asked too often"} {
		left := strings.Fields(responses)
		rings, err := Collect(t.Context(), history, func(_ context.Context, rings Rings) error {
			if len(left) == 0 {
				return errors.New("asked too often")
			}
			for _, name := range left[0] {
				rings[string(name)] = eventbus.KeyResponse{}
			}
			left = left[1:]
			return nil
		})
		testutil.Want(t, responses, fmt.Sprint(slices.Sorted(maps.Keys(rings)), err), want)
	}
}
