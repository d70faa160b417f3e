package keystore

import (
	"path/filepath"
	"testing"

	"serf/membership"
	"serf/sim/testutil"
)

func TestConfiguredKeyIsRecalledAfterManyRotations(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keyring")
	key := func(b byte) []byte { return testKeyring(t, b).Primary() }
	testutil.Want(t, "before the first start", Recall(path, key('a')), Unknown)
	testutil.Require(t, NoteConfigured(path, key('a')))
	k := open(t, Config{KeyringFile: path})
	var previous, last []byte
	for i := range 2 * keyCountsMax {
		previous, last = last, key(byte(128+i))
		k.Apply(membership.KeyChange{Keys: [][]byte{last}})
	}
	k.Close()
	testutil.Want(t, "the configured key", Recall(path, key('a')), Former)
	testutil.Want(t, "the previous primary key", Recall(path, previous), Former)
	testutil.Want(t, "another key", Recall(path, key('b')), New)
}
