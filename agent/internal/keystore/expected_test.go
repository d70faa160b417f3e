package keystore

import (
	"fmt"
	"testing"

	"serf/sim/testutil"
	"serf/transport/envelope"
)

func TestFullHistoryStillRevokesTheKeyring(t *testing.T) {
	key := func(i int) []byte { return fmt.Appendf(nil, "%16d", i) }
	var h keyHistory
	var last *envelope.Keyring
	for i := range historyMax + 10 {
		ring, err := envelope.NewKeyring(nil, key(i))
		testutil.Require(t, err)
		h.note(ring)
		last = ring
	}
	testutil.Want(t, "remembered keys", len(h.isRevoked), historyMax)
	h.revoke(last, key(1))
	for i, want := range map[int]bool{0: true, 1: false, historyMax + 9: true} {
		isRevoked, _ := h.find(key(i))
		testutil.Want(t, fmt.Sprintf("key %d is revoked", i), isRevoked, want)
	}
}

// Protocol describes the computation, and other versions of serf must repeat it.
func TestProofHasItsText(t *testing.T) {
	testutil.Want(t, "proof", Proof([]byte("0123456789abcdef"), "web1"), "n/1VwUppX6wRpPax")
}
