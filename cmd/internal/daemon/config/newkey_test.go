package config

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"serf/agent"
	"serf/sim/testutil"
)

func TestOnlyANewKeyBesideTheKeyringIsAnError(t *testing.T) {
	const none, old, current, other = 0, 1, 2, 3
	const isNew, isNotAllowed = "is new and is not in the keyring file", "not allowed while using a keyring"
	key := func(b byte) []byte {
		if b == none {
			return nil
		}
		return bytes.Repeat([]byte{b}, 16)
	}
	type start struct {
		key byte
		err string
	}
	for name, tt := range map[string]struct {
		isInKeyFile bool
		starts      []start
	}{
		"outdated key file":        {true, []start{{old, ""}, {old, ""}, {current, ""}}},
		"wrong key file, restored": {true, []start{{old, ""}, {other, isNew}, {other, isNew}, {old, ""}}},
		"key file added":           {true, []start{{none, ""}, {other, isNew}, {current, ""}}},
		"encrypt_key":              {false, []start{{current, ""}, {current, ""}, {other, isNew}}},
		"encrypt_key added":        {false, []start{{other, isNotAllowed}, {none, ""}, {other, isNew}}},
	} {
		c := Config{KeyringFile: filepath.Join(t.TempDir(), "keyring.json"), EncryptKeySeeds: tt.isInKeyFile}
		testutil.Require(t, agent.CreateKeyringFile(c.KeyringFile, [][]byte{key(current)}))
		for i, s := range tt.starts {
			keys, _, err := c.LoadKeys(key(s.key))
			if got := errText(err); !strings.Contains(got, s.err) || (err == nil) != (s.err == "") {
				t.Fatalf("%s, start %d: got %q, want %q", name, i+1, got, s.err)
			}
			if err == nil {
				testutil.Require(t, c.NoteKey(key(s.key)))
				testutil.Want(t, name, keys[0][0], current)
			}
		}
	}
}
