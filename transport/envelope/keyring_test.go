package envelope

import (
	"bytes"
	"errors"
	"math"
	"net/netip"
	"testing"

	"serf/sim/testutil"
)

var (
	key16  = bytes.Repeat([]byte{1}, 16)
	key24  = bytes.Repeat([]byte{2}, 24)
	key32  = bytes.Repeat([]byte{3}, 32)
	badKey = bytes.Repeat([]byte{5}, 17)
)

func checkKeys(t *testing.T, r *Keyring, want ...[]byte) {
	t.Helper()
	got := r.Keys()
	if len(got) != len(want) || r.Len() != len(want) {
		t.Fatalf("got %d keys (Len %d), want %d", len(got), r.Len(), len(want))
	}
	for i := range want {
		if !bytes.Equal(got[i], want[i]) {
			t.Errorf("key %d: got %x, want %x", i, got[i], want[i])
		}
	}
	if len(want) > 0 && !bytes.Equal(r.Primary(), want[0]) {
		t.Errorf("primary: got %x, want %x", r.Primary(), want[0])
	}
}

func TestNewKeyringPutsThePrimaryFirst(t *testing.T) {
	r, err := NewKeyring([][]byte{key24, key16, key24, key32}, key16)
	if err != nil {
		t.Fatal(err)
	}
	checkKeys(t, r, key16, key24, key32)
}

func TestNewKeyringErrors(t *testing.T) {
	for name, c := range map[string]struct {
		keys    [][]byte
		primary []byte
		want    error
	}{
		"keys without primary": {[][]byte{key16}, nil, ErrNoPrimary},
		"odd primary":          {nil, badKey, ErrKeySize},
		"odd key":              {[][]byte{badKey}, key16, ErrKeySize},
		"empty key":            {[][]byte{{}}, key16, ErrKeySize},
	} {
		if _, err := NewKeyring(c.keys, c.primary); !errors.Is(err, c.want) {
			t.Errorf("%s: got error %v, want %v", name, err, c.want)
		}
	}
}

func TestEmptyKeyringDisablesEncryption(t *testing.T) {
	r, err := NewKeyring(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range []*Keyring{r, nil} {
		checkKeys(t, r)
		if r.Primary() != nil {
			t.Errorf("primary: got %x, want none", r.Primary())
		}
	}
}

func TestKeyringCopiesKeys(t *testing.T) {
	key := bytes.Clone(key16)
	r := mustRing(t, key)
	key[0] = 99
	r.Keys()[0][1] = 99
	r.Primary()[2] = 99
	checkKeys(t, r, key16)
}

func TestNonceCounterNeverRepeats(t *testing.T) {
	c := NewNonceCounter([NonceSeedBytes]byte{1})
	c.counter = math.MaxUint64 - 1<<nonceStepBits // it soon starts again at 0
	prefix, seen := c.prefix, make(map[string]bool)
	for i := range 1000 {
		n := make([]byte, []int{NonceBytes, NonceSeedBytes}[i%2])
		c.NextNonce(n)
		if seen[string(n[len(n)-8:])] || !bytes.Equal(n[:len(n)-8], prefix[:len(n)-8]) {
			t.Fatalf("got nonce %x again, or with another prefix", n)
		}
		seen[string(n[len(n)-8:])] = true
	}
}

func TestPacketsOfAnySenderOpenWithAnyKey(t *testing.T) {
	ring, o := mustRing(t, key16, key24, key32), NewOpener(Config{})
	for _, from := range []netip.AddrPort{{}, netip.MustParseAddrPort("10.0.0.1:1")} {
		for _, key := range [][]byte{key32, key16, key24, key32} {
			_, err := o.OpenPacketFrom(ring, from, sealOne(t, Config{}, mustRing(t, key), pingMessage))
			testutil.Want(t, "error", err, nil)
		}
		_, err := o.OpenPacketFrom(mustRing(t, key16, key24), from, sealOne(t, Config{}, ring, pingMessage))
		testutil.Want(t, "error after a key was removed", err, nil)
	}
}
