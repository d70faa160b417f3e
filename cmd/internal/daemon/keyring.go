package daemon

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"

	"serf/agent"
	"serf/cmd/internal/daemon/config"
)

// createKeyring creates the keyring file of c. It accepts a file that already has exactly these
// keys, because agents that share the file and start together all try to create it.
func createKeyring(c config.Config, keys [][]byte) error {
	err := c.CreateKeyring(keys)
	if errors.Is(err, fs.ErrExist) {
		ring, readErr := agent.ReadKeyringFile(c.KeyringFile)
		if readErr == nil && slices.EqualFunc(ring.Keys(), keys, bytes.Equal) {
			return nil
		}
	}
	return err
}
