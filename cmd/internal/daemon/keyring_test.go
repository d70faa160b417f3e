package daemon

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"testing"

	"serf/cmd/internal/daemon/config"
	"serf/sim/testutil"
)

func TestAgentsThatStartTogetherShareANewKeyringFile(t *testing.T) {
	c := config.Config{KeyringFile: filepath.Join(t.TempDir(), "keyring")}
	keys := func(fill string) [][]byte { return [][]byte{bytes.Repeat([]byte(fill), 16)} }
	testutil.Require(t, createKeyring(c, keys("a")))
	testutil.Require(t, createKeyring(c, keys("a")))
	if err := createKeyring(c, keys("b")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("with another key: got %v, want %v", err, fs.ErrExist)
	}
}
