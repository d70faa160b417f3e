package config

import (
	"bytes"
	"path/filepath"
	"testing"

	"serf/agent"
	"serf/sim/testutil"
)

func TestOnlyANewKeyBesideTheKeyringIsAnError(t *testing.T) {
	key := func(b byte) []byte { return bytes.Repeat([]byte{b}, 16) }
	c := Config{KeyringFile: filepath.Join(t.TempDir(), "keyring.json"), EncryptKeySeeds: true}
	testutil.Require(t, agent.CreateKeyringFile(c.KeyringFile, [][]byte{key(2)}))
	for _, start := range []struct {
		name       string
		configured byte
		fails      bool
	}{{"first start, after a rotation", 1, false}, {"new key", 3, true}, {"again", 3, true}, {"restored", 1, false}, {"current", 2, false}} {
		keys, _, err := c.LoadKeys(key(start.configured))
		testutil.Want(t, start.name, err != nil, start.fails)
		if err == nil {
			testutil.Require(t, c.NoteKey(key(start.configured)))
			testutil.Want(t, start.name, keys[0][0], 2)
		}
	}
}
