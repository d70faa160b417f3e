package config

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"serf/agent"
	"serf/agent/shared/access"
	"serf/agent/shared/file"
	"serf/transport/envelope"
)

// LoadKeys returns the encryption keys, the primary one first: key, or those of the keyring file.
// Without encryption there are none. create reports that there is no keyring file yet, and that
// CreateKeyring must create it.
//
// LoadKeys also rejects settings that cannot be combined, with the texts of HashiCorp Serf, and a
// configured key that the agent has never had. That key may replace a leaked one, so it must not be
// ignored. It may also be a mistake, so it must not destroy the keyring.
func (c Config) LoadKeys(key []byte) (keys [][]byte, create bool, err error) {
	switch {
	case c.TagsFile != "" && len(c.Tags) > 0:
		return nil, false, ErrTagsAndTagsFile
	case c.KeyringFile == "" && key == nil:
		return nil, false, nil
	case c.KeyringFile == "":
		return [][]byte{key}, false, nil
	case c.KeyringFile == file.Redacted:
		return nil, false, fmt.Errorf("invalid %s: %s", keyNamed("keyring_file").displayName(), file.Redacted)
	case key != nil && !exists(c.KeyringFile):
		return [][]byte{key}, true, nil
	}
	ring, err := readKeyring(c.KeyringFile)
	if err != nil {
		return nil, false, err
	}
	isKey := func(stored []byte) bool { return bytes.Equal(stored, key) }
	if key == nil || slices.ContainsFunc(ring.Keys(), isKey) {
		return ring.Keys(), false, nil
	}
	remedy := fmt.Sprintf("to use the configured key, delete %s once serf keys -rotate has distributed the key to the other "+
		"members; otherwise restore the cluster's key", c.KeyringFile)
	switch isNew, isKnown := access.IsNewKey(c.KeyringFile, key); {
	case isNew:
		return nil, false, withHints(errors.New("the configured encryption key is new and is not in the keyring file"), remedy)
	case !isKnown && !c.EncryptKeySeeds:
		// HashiCorp Serf cannot have started with both, so one of them was added since.
		return nil, false, withHints(scriptError("Encryption key not allowed while using a keyring"),
			fmt.Sprintf("to use the configured key, delete %s; otherwise remove encrypt_key (-encrypt)", c.KeyringFile))
	}
	return ring.Keys(), false, nil
}

// NoteKey records that the agent starts with key in its configuration, which may be nil. LoadKeys
// then notices a change of that key. Call it before agent.Start.
func (c Config) NoteKey(key []byte) error {
	if c.KeyringFile == "" {
		return nil
	}
	return access.NoteKey(c.KeyringFile, key)
}

// exists reports whether path exists, even if it cannot be examined.
func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// CreateKeyring creates the keyring file of c, which must not exist, with keys.
func (c Config) CreateKeyring(keys [][]byte) error {
	return keyringError(agent.CreateKeyringFile(c.KeyringFile, keys))
}

func keyringError(err error) error { return prefixed("failed to create keyring file", err) }

// ErrTagsAndTagsFile reports that the configuration contains both tags and a tags file.
var ErrTagsAndTagsFile = scriptError("Tags config not allowed while using tag files")

// readKeyring calls agent.ReadKeyringFile. Its error has a hint if the file does not exist, or if
// it contains a single key as printed by serf keygen.
func readKeyring(path string) (*agent.Keyring, error) {
	ring, err := agent.ReadKeyringFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, withHints(err, "this is the keyring file; if you also set an encryption key, "+
			"for example with -encrypt-file, the agent creates it")
	}
	if err == nil {
		return ring, nil
	}
	if text, readErr := file.ReadText(path, secretBytesMax); readErr == nil && isKey(strings.TrimSpace(string(text))) {
		err = withHints(err, "this file contains a key, not a keyring: pass it with 'encrypt_key_file' (-encrypt-file)")
	}
	if _, hasPath := errors.AsType[*fs.PathError](err); !hasPath { // HashiCorp Serf's texts omit it
		err = withHints(err, "check the keyring file "+path)
	}
	return nil, err
}

// isKey reports whether text is an encryption key in base64.
func isKey(text string) bool {
	key, err := base64.StdEncoding.DecodeString(text)
	if err == nil {
		_, err = envelope.NewKeyring([][]byte{key}, key)
	}
	return err == nil
}
