package agentcmd

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"

	"serf/agent/config"
	"serf/agent/file"
	"serf/cmd/serf/internal/keyhint"
	"serf/transport/envelope"
)

// fillSecrets is config.Secrets.Fill and CheckProtections, with hints for a key in the wrong form.
func (s *configSource) fillSecrets(c *config.Config) (warnings []string, err error) {
	const oldVariable = "SERF_ENCRYPT_KEY"
	if warnings, err = s.secrets.Fill(c); err == nil {
		err = c.CheckProtections(s.flags, s.environ)
	}
	for i, w := range warnings {
		// The agent starts without encryption, because the variable may belong to another program.
		if strings.HasSuffix(w, oldVariable+" because it contains no encryption key") {
			if hint := keyhint.Misformatted(s.secrets.Env(oldVariable)); hint != "" {
				warnings[i] += "; " + hint
			}
		}
	}
	return warnings, addHints(err, func(part error) string {
		if _, isBinary := errors.AsType[*file.TextError](part); isBinary && strings.Contains(part.Error(), "'encrypt_key_file'") {
			return keyhint.Raw(reread(c.EncryptKeyFile))
		}
		return ""
	})
}

// withKeyHints adds a hint to each part of err that rejects the key or the keyring file of c.
func withKeyHints(err error, c config.Config) error {
	return addHints(err, func(part error) string {
		_, isNotBase64 := errors.AsType[base64.CorruptInputError](part)
		isBadKey := isNotBase64 || errors.Is(part, envelope.ErrKeySize)
		switch text := part.Error(); {
		case strings.Contains(text, "Failed to decode keyring file"):
			if hint := keyhint.Raw(reread(c.KeyringFile)); hint != "" {
				return hint + ", and its file belongs in 'encrypt_key_file' (-encrypt-file)"
			}
		case isBadKey && strings.Contains(text, " keyring: "):
			return keyringHint(c.KeyringFile)
		case isBadKey && (strings.Contains(text, "Invalid encryption key") || strings.Contains(text, "create memberlist")):
			return keyhint.For(c.EncryptKey)
		}
		return ""
	})
}

// keyringHint returns a hint for the first key in a keyring file that has one, or "".
func keyringHint(path string) string {
	var keys []string
	_ = file.UnmarshalText(reread(path), &keys) // there are no keys after an error
	for i, key := range keys {
		if hint := keyhint.For(key); hint != "" {
			return fmt.Sprintf("%s (key %d in the keyring file)", hint, i+1)
		}
	}
	return ""
}

// addHints adds the result of hintFor to each part of err, unless it is "".
func addHints(err error, hintFor func(part error) string) error {
	if err == nil {
		return nil
	}
	list := parts(err)
	for i, part := range list {
		if hint := hintFor(part); hint != "" {
			list[i] = fmt.Errorf("%w\nhint: %s", part, hint)
		}
	}
	return errors.Join(list...)
}

// reread returns the content of a regular file, or nil. A pipe cannot be read twice.
func reread(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	content, _ := file.Read(path, config.FileBytesMax)
	return content
}
