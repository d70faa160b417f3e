package envelope

import (
	"testing"

	"serf/sim/testutil"
)

const pingMessage = "\x00\x80"

func sealStream(t *testing.T, cfg Config, ring *Keyring, message string) []byte {
	t.Helper()
	b, err := NewSealer(cfg, new(NonceCounter)).SealStream(nil, ring, []byte(message), true)
	testutil.Want(t, "error", err, nil)
	return b
}
