package daemon

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"serf/agent/shared/file"
	"serf/cmd/internal/daemon/config"
	"serf/cmd/internal/keyhint"
	"serf/transport/envelope"
)

// fillSecrets is config.Secrets.Fill with hints for a key in the wrong form.
func (s *configSource) fillSecrets(c *config.Config) ([]config.Warning, error) {
	texts, err := s.secrets.Fill(c)
	return config.AsWarnings(texts...), addHints(err, func(part error) string {
		// Secrets.find names the key of the file in its error. A token file gets no such hint.
		if _, isBinary := errors.AsType[*file.TextError](part); isBinary && strings.Contains(part.Error(), "'encrypt_key_file'") {
			return keyhint.Raw(reread(c.EncryptKeyFile))
		}
		return ""
	})
}

// checkProtections is config.Config.CheckProtections. It also rejects a key in the wrong form in
// SERF_ENCRYPT_KEY, where any other text is taken for the setting of another program.
func (s *configSource) checkProtections(c config.Config) error {
	unread := slices.Clone(s.unread)
	for _, v := range s.ignoredPathVariables() {
		unread = append(unread, v.value)
	}
	err := c.CheckProtections(s.flags, s.environ, unread)
	for _, v := range s.environ {
		value, found := strings.CutPrefix(v, "SERF_ENCRYPT_KEY=")
		if hint := keyhint.Misformatted(value); found && hint != "" && c.EncryptKey == "" && c.KeyringFile == "" {
			err = errors.Join(err, errors.New("the environment variable SERF_ENCRYPT_KEY is not a valid key, "+
				"so the agent would run without encryption\nhint: "+hint))
		}
	}
	return err
}

// withKeyHints adds a hint to each part of err that rejects the key or the keyring file of c.
func withKeyHints(err error, c config.Config) error {
	return addHints(err, func(part error) string {
		_, isNotBase64 := errors.AsType[base64.CorruptInputError](part)
		isBadKey := isNotBase64 || errors.Is(part, envelope.ErrKeySize)
		// The errors about a key have the same types wherever the key comes from, so only their
		// texts tell the keyring file from the configured key. These texts are those of HashiCorp
		// Serf, and never change. Packages agent and keystore have those about the keyring, and
		// package config has the others.
		switch text := part.Error(); {
		case strings.Contains(text, "Failed to decode keyring file"):
			if hint := keyhint.Raw(reread(c.KeyringFile)); hint != "" {
				return hint + ", and its file belongs in 'encrypt_key_file' (-encrypt-file)"
			}
		case isBadKey && strings.Contains(text, " keyring: "):
			return keyringHint(c.KeyringFile)
		case isBadKey && (strings.Contains(text, "Invalid encryption key") || strings.Contains(text, "create memberlist")):
			return encryptKeyHint(c)
		}
		return ""
	})
}

// encryptKeyHint returns a hint for the rejected key of c, or "". It names the key's file.
func encryptKeyHint(c config.Config) string {
	hint := keyhint.For(c.EncryptKey)
	switch {
	case c.EncryptKeyFile == "":
		return hint
	case hint == "":
		return "check the key file " + c.EncryptKeyFile
	}
	return hint + "\nhint: check the key file " + c.EncryptKeyFile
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
