// Package keyhint explains why a text is not an encryption key. The errors themselves are those of
// HashiCorp Serf, which scripts match. No hint quotes any part of the text.
package keyhint

import (
	"encoding/base64"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// alphabet has the characters of base64. A text with only these is probably a truncated key.
const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="

// For returns a hint for text, or "" if it is a valid key or the error already says enough.
func For(text string) string {
	if hint := Misformatted(text); hint != "" {
		return hint
	}
	if _, value, _ := strings.Cut(text, "="); isKey(strings.Trim(value, `"'`)) {
		return "give only the key, without the name and the = before it"
	}
	key, err := base64.StdEncoding.DecodeString(text)
	switch {
	case err != nil && strings.Trim(text, alphabet) == "":
		return "copy the whole key as serf keygen printed it: 44 characters that end with ="
	case err != nil || text == "" || isKeySize(len(key)):
		return ""
	}
	return fmt.Sprintf("copy the whole key as serf keygen printed it: this one decodes to %d bytes", len(key))
}

// Misformatted returns a hint if text contains a key in the wrong form, or "".
func Misformatted(text string) string {
	if isKey(text) {
		return ""
	}
	if isKey(strings.TrimSpace(text)) {
		return "remove the space before or after the key"
	}
	if isKey(strings.Trim(text, `"' `)) {
		return "remove the quotation marks around the key"
	}
	if inner, err := base64.StdEncoding.DecodeString(text); err == nil && isKey(strings.TrimSpace(string(inner))) {
		return fmt.Sprintf("decode the key once with base64 -d: it is encoded twice, so it has %d bytes", len(inner))
	}
	return Raw([]byte(text))
}

// Raw returns a hint if content has the size of a key and is not text, or "". A Kubernetes Secret
// yields such bytes if the key was not encoded a second time for it.
func Raw(content []byte) string {
	isBinary := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	if !isKeySize(len(content)) || (utf8.Valid(content) && !strings.ContainsFunc(string(content), isBinary)) {
		return ""
	}
	return fmt.Sprintf("encode the key with base64: it seems to be %d raw bytes", len(content))
}

func isKey(text string) bool {
	key, err := base64.StdEncoding.DecodeString(text)
	return err == nil && isKeySize(len(key))
}

func isKeySize(bytes int) bool { return bytes == 16 || bytes == 24 || bytes == 32 }
