package agent

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

func TestKeysAreRotatedUnderTraffic(t *testing.T) {
	dir := t.TempDir()
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3, func(c *Config) {
			c.Keyring = testKeyring(t, 'a')
			c.KeyringFile = filepath.Join(dir, c.Cluster.Swim.Name)
		})
		var got []*collector
		for _, a := range agents {
			got = append(got, collectEvents(a, eventbus.FilterTypes(eventbus.User), nil))
		}
		first, second := key64('a'), key64('b')
		events := 0
		traffic := func() {
			for _, a := range agents {
				if err := a.UserEvent(t.Context(), fmt.Sprint(events), nil, false); err != nil {
					t.Fatal(err)
				}
				events++
			}
		}
		steps := []struct {
			do   func(a *Agent) (*KeyResult, error)
			file string
		}{
			{func(a *Agent) (*KeyResult, error) { return a.InstallKey(t.Context(), second) }, "[\n  \"" + first + "\",\n  \"" + second + "\"\n]"},
			{func(a *Agent) (*KeyResult, error) { return a.UseKey(t.Context(), second) }, "[\n  \"" + second + "\",\n  \"" + first + "\"\n]"},
			{func(a *Agent) (*KeyResult, error) { return a.RemoveKey(t.Context(), first) }, "[\n  \"" + second + "\"\n]"},
		}
		for i, step := range steps {
			traffic()
			r, err := step.do(agents[i])
			if err != nil || r.NumNodes != 3 || r.NumResp != 3 || r.NumErr != 0 {
				t.Fatalf("step %d: %+v, %v", i, r, err)
			}
			traffic()
			for _, a := range agents {
				path := filepath.Join(dir, a.Name())
				testutil.CheckFile(t, path, step.file)
				ring, err := ReadKeyringFile(path)
				if err != nil || !reflect.DeepEqual(ring.Keys(), a.Keyring().Keys()) {
					t.Errorf("step %d: after a restart, %s has other keys: %v", i, a.Name(), err)
				}
			}
			w.pass(time.Second)
		}
		r, err := agents[0].ListKeys(t.Context())
		if err != nil || r.Keys[second] != 3 || r.PrimaryKeys[second] != 3 || len(r.Keys) != 1 {
			t.Errorf("keys: %+v, %v", r, err)
		}
		w.pass(20 * time.Second)
		for i, c := range got {
			if n := len(c.all()); n != events {
				t.Errorf("%s got %d of %d events", agents[i].Name(), n, events)
			}
		}
		for _, a := range agents {
			if got := a.Stats()["trouble"]; got != nil {
				t.Errorf("%s: trouble = %v", a.Name(), got)
			}
			if n := countLines(a.log, "EventMemberFailed"); n != 0 {
				t.Errorf("%s saw %d failures", a.Name(), n)
			}
			w.wantLine(a, "[INFO] serf: Received install-key query")
			if n := countLines(a.log, "[INFO] serf: Received list-keys query"); n != 3 {
				t.Errorf("%s got %d requests for its keys, want two checks and the listing", a.Name(), n)
			}
		}
		w.wantLine(agents[0], "[INFO] agent: Initiating key installation")
		w.wantLine(agents[1], "[INFO] agent: Initiating primary key change")
		w.wantLine(agents[2], "[INFO] agent: Initiating key removal")
		w.wantLine(agents[0], "[INFO] agent: Initiating key listing")
	})
}

func TestFailedKeyOperationsReturnReasons(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		if _, err := agents[0].InstallKey(t.Context(), "no base64"); err == nil || err.Error() != "illegal base64 data at input byte 2" {
			t.Errorf("a key that is not base64: %v", err)
		}
		r, err := agents[0].InstallKey(t.Context(), key64('a'))
		if err == nil || err.Error() != "2/2 nodes reported failure" {
			t.Errorf("without encryption: %v", err)
		}
		if r == nil || r.NumErr != 2 || r.Messages["n2"] != "No keyring to modify (encryption not enabled)" {
			t.Errorf("without encryption: %+v", r)
		}
	})
}

func TestKeyringWriteErrorIsReturned(t *testing.T) {
	dir := t.TempDir()
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2, func(c *Config) {
			c.Keyring = testKeyring(t, 'a')
			if c.Cluster.Swim.Name == "n2" {
				c.KeyringFile = filepath.Join(dir, "none", "keys")
			}
		})
		r, err := agents[0].InstallKey(t.Context(), key64('b'))
		if err == nil || err.Error() != "1/2 nodes reported failure" {
			t.Errorf("InstallKey: %v", err)
		}
		if r == nil || !strings.Contains(r.Messages["n2"], "failed to write the keyring file") {
			t.Errorf("InstallKey: %+v", r)
		}
		if got := agents[1].Keyring().Len(); got != 2 {
			t.Errorf("n2 has %d keys in use, want 2", got)
		}
	})
}

// An operator installs a key, cancels the command, and removes the key.
func TestKeyOperationWaitsForCanceledOne(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3, func(c *Config) { c.Keyring = testKeyring(t, 'a') })
		w.isolate(3, true)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(100*time.Millisecond, cancel)
		if _, err := agents[0].InstallKey(ctx, key64('b')); !errors.Is(err, context.Canceled) {
			t.Fatalf("InstallKey: %v", err)
		}
		time.AfterFunc(100*time.Millisecond, func() { w.isolate(3, false) })
		if _, err := agents[0].RemoveKey(t.Context(), key64('b')); err != nil {
			t.Fatalf("RemoveKey: %v", err)
		}
		w.pass(10 * time.Second)
		for _, a := range agents {
			if got := a.Keyring().Len(); got != 1 {
				t.Errorf("%s has %d keys, want the first one alone", a.Name(), got)
			}
		}
	})
}

// key64 returns the key of ring in base64.
func key64(b byte) string {
	return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(string(rune(b)), 16)))
}

func TestKeyOperationsAreLoggedByAllMembers(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2, func(c *Config) { c.Keyring = testKeyring(t, 'a') })
		for range 3 {
			if _, err := agents[0].UseKey(t.Context(), key64('a')); err != nil {
				t.Fatal(err)
			}
		}
		w.pass(time.Second)
		for _, a := range agents {
			if n := countLines(a.log, "[INFO] serf: Received use-key query"); n != 3 {
				t.Errorf("%s logged %d of 3 operations", a.Name(), n)
			}
		}
	})
}

func TestAgentsThatShareAKeyringFileRotateTheirKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keyring")
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(3, func(c *Config) { c.Keyring, c.KeyringFile = testKeyring(t, 'a'), path })[0]
		old := key64('a')
		for _, key := range []string{key64('b'), key64('c'), key64('d'), key64('e'), key64('f')} {
			_, installErr := a.InstallKey(t.Context(), key)
			_, useErr := a.UseKey(t.Context(), key)
			_, removeErr := a.RemoveKey(t.Context(), old)
			testutil.Require(t, errors.Join(installErr, useErr, removeErr))
			testutil.CheckFile(t, path, "[\n  \""+key+"\"\n]")
			old = key
		}
	})
}
