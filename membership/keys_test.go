package membership

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/keyring"
)

// key returns a different key of 16 bytes for each i.
func key(i int) []byte { return []byte(fmt.Sprintf("key number %5d", i))[:16] }

func keyText(i int) string { return base64.StdEncoding.EncodeToString(key(i)) }

func withKeys(n int) configure {
	return func(c *Config) {
		for i := range n {
			c.Keys = append(c.Keys, key(i))
		}
	}
}

// runKeyOperation runs a key operation and returns its result.
func (h *host) runKeyOperation(operation func(*Cluster, time.Time) error) Done {
	h.w.t.Helper()
	h.do(operation)
	d := h.wait(1)
	if d.Keys == nil {
		h.w.t.Fatalf("%s: a key operation ended without a result: %+v", h.name, d)
	}
	return d
}

func TestKeysRotate(t *testing.T) {
	w := newWorld(t, 51, 5, withKeys(1))
	w.joinAll()
	steps := []struct {
		what string
		do   func(*Cluster, time.Time) error
		want [][]byte
	}{
		{"install", func(c *Cluster, now time.Time) error { return c.InstallKey(now, 1, key(1), 0) }, [][]byte{key(0), key(1)}},
		{"install again", func(c *Cluster, now time.Time) error { return c.InstallKey(now, 1, key(1), 2) }, [][]byte{key(0), key(1)}},
		{"use", func(c *Cluster, now time.Time) error { return c.UseKey(now, 1, key(1), 0) }, [][]byte{key(1), key(0)}},
		{"remove", func(c *Cluster, now time.Time) error { return c.RemoveKey(now, 1, key(0), 0) }, [][]byte{key(1)}},
	}
	for i, s := range steps {
		d := w.hosts[i].runKeyOperation(s.do)
		if r := d.Keys; d.Err != nil || r.NumNodes != 5 || r.NumResp != 5 || r.NumErr != 0 || len(r.Messages) != 0 {
			t.Errorf("%s: %+v, result %+v", s.what, d, r)
		}
		for _, h := range w.hosts {
			if !slices.EqualFunc(h.keys, s.want, slices.Equal) {
				t.Errorf("%s: %s has %q, want %q", s.what, h.name, h.keys, s.want)
			}
		}
	}
	d := w.hosts[4].runKeyOperation(func(c *Cluster, now time.Time) error { return c.ListKeys(now, 1, 0) })
	want := map[string]int{keyText(1): 5}
	if d.Err != nil || !maps.Equal(d.Keys.Keys, want) || !maps.Equal(d.Keys.PrimaryKeys, want) {
		t.Errorf("list: %+v, result %+v", d, d.Keys)
	}
}

func TestKeyOperationsReportFailedMembers(t *testing.T) {
	w := newWorld(t, 52, 3, withKeys(2))
	w.joinAll()
	h := w.hosts[0]
	d := h.runKeyOperation(func(c *Cluster, now time.Time) error { return c.RemoveKey(now, 1, key(0), 0) })
	if want := "3/3 nodes reported failure"; d.Err == nil || d.Err.Error() != want || d.Keys.Messages["n2"] != "removing the primary key is not allowed" {
		t.Errorf("removing the primary key: %v, %v, want %s", d.Err, d.Keys.Messages, want)
	}
	d = h.runKeyOperation(func(c *Cluster, now time.Time) error { return c.UseKey(now, 1, key(9), 0) })
	if d.Err == nil || d.Keys.Messages["n1"] != "requested key is not in the keyring" {
		t.Errorf("using an unknown key: %v, %v", d.Err, d.Keys.Messages)
	}
	d = h.runKeyOperation(func(c *Cluster, now time.Time) error { return c.InstallKey(now, 1, []byte("short"), 0) })
	if d.Err == nil || d.Keys.Messages["n0"] != "key size must be 16, 24 or 32 bytes" {
		t.Errorf("installing a short key: %v, %v", d.Err, d.Keys.Messages)
	}
	w.hosts[2].storing = errors.New("disk full")
	d = h.runKeyOperation(func(c *Cluster, now time.Time) error { return c.InstallKey(now, 1, key(2), 0) })
	if want := "1/3 nodes reported failure"; d.Err == nil || d.Err.Error() != want || d.Keys.Messages["n2"] != "disk full" {
		t.Errorf("a key that cannot be stored: %v, %v, want %s", d.Err, d.Keys.Messages, want)
	}
	w.cut = func(from, to *host) bool { return from == w.hosts[1] && to != w.hosts[1] }
	d = h.runKeyOperation(func(c *Cluster, now time.Time) error { return c.ListKeys(now, 1, 0) })
	if want := "2/3 nodes reported success"; d.Err == nil || d.Err.Error() != want {
		t.Errorf("a member does not answer: %v, want %s", d.Err, want)
	}
}

// Two members change the primary key concurrently. The others receive the changes in different
// orders.
func TestConcurrentUseKeyLeavesOnePrimaryKey(t *testing.T) {
	for seed := uint64(60); seed < 70; seed++ {
		w := newWorld(t, seed, 6, withKeys(3))
		w.joinAll()
		for i := range 2 {
			w.hosts[i].do(func(c *Cluster, now time.Time) error { return c.UseKey(now, 1, key(1+i), 0) })
		}
		first, second := w.hosts[0].wait(1), w.hosts[1].wait(1)
		if first.Err == nil && second.Err == nil {
			t.Errorf("seed %d: both operations succeeded", seed)
		}
		for _, h := range w.hosts {
			if got, want := h.keys[0], w.hosts[0].keys[0]; !bytes.Equal(got, want) {
				t.Errorf("seed %d: %s encrypts with %q, n0 with %q", seed, h.name, got, want)
			}
		}
	}
}

func TestUseKeyInQuickSuccession(t *testing.T) {
	w := newWorld(t, 1, 3, withKeys(3))
	w.joinAll()
	for i := range 20 {
		use := func(c *Cluster, now time.Time) error { return c.UseKey(now, 1, key(i%3), 0) }
		if d := w.hosts[0].runKeyOperation(use); d.Err != nil {
			t.Fatalf("change %d: %v", i, d.Err)
		}
	}
}

func TestKeyOperationsWithoutEncryptionFail(t *testing.T) {
	w := newWorld(t, 53, 2)
	w.joinAll()
	d := w.hosts[0].runKeyOperation(func(c *Cluster, now time.Time) error { return c.InstallKey(now, 1, key(0), 0) })
	if d.Err == nil || d.Keys.Messages["n1"] != keyring.ErrDisabled.Error() {
		t.Errorf("install: %v, %v", d.Err, d.Keys.Messages)
	}
	d = w.hosts[0].runKeyOperation(func(c *Cluster, now time.Time) error { return c.ListKeys(now, 1, 0) })
	if d.Err == nil || d.Keys.Messages["n1"] != "Keyring is empty (encryption not enabled)" {
		t.Errorf("list: %v, %v", d.Err, d.Keys.Messages)
	}
}

func TestLongKeyListIsTruncatedWithMessage(t *testing.T) {
	w := newWorld(t, 54, 2, withKeys(50))
	w.joinAll()
	d := w.hosts[0].runKeyOperation(func(c *Cluster, now time.Time) error { return c.ListKeys(now, 1, 0) })
	if d.Err != nil || len(d.Keys.Keys) >= 50 || len(d.Keys.Keys) < 20 || !strings.Contains(d.Keys.Messages["n1"], "truncated key list response, showing first") {
		t.Errorf("list of 50 keys: %v, %d keys, %v", d.Err, len(d.Keys.Keys), d.Keys.Messages)
	}
}

func TestKeyListAboveTheLimitNamesTheSetting(t *testing.T) {
	for limit, want := range map[int][]string{
		102:                                   {"membership: key list: message too large for query_response_size_limit (102 bytes); raise that setting"},
		DefaultLocal().QueryResponseSizeLimit: nil,
	} {
		w := newWorld(t, 54, 2, withKeys(3), func(c *Config) {
			if c.Swim.Name == "n1" {
				c.QueryResponseSizeLimit = limit
			}
		})
		w.joinAll()
		var got []string
		w.hosts[1].noticed = func(n *Notice) {
			if n.Kind == NoticeDropped && errors.Is(n.Err, eventbus.ErrTooLarge) {
				got = append(got, n.Err.Error())
			}
		}
		d := w.hosts[0].runKeyOperation(func(c *Cluster, now time.Time) error { return c.ListKeys(now, 1, 0) })
		if !slices.Equal(got, want) || (d.Err == nil) != (want == nil) {
			t.Errorf("limit %d: got %v and the notices %q, want %q", limit, d.Err, got, want)
		}
	}
}

func TestEmptyKeyRequestIsAnswered(t *testing.T) {
	w := newWorld(t, 55, 2, withKeys(1))
	w.joinAll()
	for i, payload := range [][]byte{nil, {7}, {7, 0xc1}} {
		h := w.hosts[0]
		h.ask(Token(i), QueryParams{Name: eventbus.QueryUseKey, Payload: payload})
		h.wait(Token(i))
		if got := h.answers[Token(i)]; len(got) != 2 {
			t.Errorf("%x: %d answers, want 2", payload, len(got))
		}
	}
}

func TestRandomKeyRotationsLeaveOnePrimaryKey(t *testing.T) {
	w := newWorld(t, 56, 4, withKeys(1))
	w.joinAll()
	for i := range 100 {
		h := w.hosts[w.rng.IntN(4)]
		for _, operation := range []func(*Cluster, time.Time) error{
			func(c *Cluster, now time.Time) error { return c.InstallKey(now, 1, key(i+1), 0) },
			func(c *Cluster, now time.Time) error { return c.UseKey(now, 1, key(i+1), 0) },
			func(c *Cluster, now time.Time) error { return c.RemoveKey(now, 1, key(i), 0) },
		} {
			if d := h.runKeyOperation(operation); d.Err != nil {
				t.Fatalf("rotation %d: %v", i, d.Err)
			}
		}
	}
	for _, h := range w.hosts {
		if got := h.keys; len(got) != 1 || string(got[0]) != string(key(100)) {
			t.Errorf("%s has %q, want the last key", h.name, got)
		}
	}
}
