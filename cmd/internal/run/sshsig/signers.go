package sshsig

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode"

	"golang.org/x/crypto/ssh"

	"serf/agent/shared/file"
)

// fileBytesMax limits an allowed signers file. A thousand RSA keys of 4,096 bits fit.
const fileBytesMax = 1 << 20

// ErrWritable is the error of a file that other users can change.
var ErrWritable = errors.New("it is writable by group or others, so no key is allowed; check that it contains only your keys, then run chmod go-w")

// Signers is the content of an allowed signers file.
type Signers struct {
	// Problems describes each line that allows nothing, as "PATH:LINE: reason".
	Problems []string

	path  string
	lines []signer
}

// signer is a valid line.
type signer struct {
	number      int // of the line
	name        string
	fingerprint string
	options
}

// ReadSigners reads an allowed signers file.
func ReadSigners(path string) (*Signers, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // a pipe would block
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if runtime.GOOS != "windows" && info.Mode().Perm()&0o022 != 0 {
		return nil, fmt.Errorf("%s: %w", path, ErrWritable)
	}
	content, err := file.ReadAll(f, path, fileBytesMax)
	if err != nil {
		return nil, err
	}
	return parseSigners(path, content), nil
}

func parseSigners(path string, content []byte) *Signers {
	s := &Signers{path: path}
	// An invalid byte in a comment must not disable the other lines.
	for i, line := range strings.Split(string(file.Text(content)), "\n") {
		line = strings.TrimFunc(line, func(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' })
		if line == "" || line[0] == '#' {
			continue
		}
		if parsed, err := parseLine(line); err != nil {
			s.Problems = append(s.Problems, fmt.Sprintf("%s:%d: %v", path, i+1, err))
		} else {
			parsed.number = i + 1
			s.lines = append(s.lines, parsed)
		}
	}
	return s
}

// Find returns the first field of the first line that allows a key in the namespace at the given
// time. fingerprint is the result of ssh.FingerprintSHA256.
func (s *Signers) Find(fingerprint, namespace string, now time.Time) (name string, ok bool) {
	for _, line := range s.lines {
		if line.fingerprint == fingerprint && line.obstacle(namespace, now) == "" {
			return line.name, true
		}
	}
	return "", false
}

var errNoName = errors.New(`the line must begin with a name, as in "alice ssh-ed25519 …"`)

// parseLine parses "NAME [OPTIONS] TYPE KEY [COMMENT]".
func parseLine(line string) (s signer, err error) {
	name, rest := cutField(line, " \t")
	// OpenSSH takes options without a name for the name, and then allows everything.
	if key, _ := parseKey(line); key != nil || isOption(name) {
		return s, errNoName
	}
	s.name = strings.ReplaceAll(name, `"`, "")
	if s.name == "" || strings.ContainsFunc(s.name, unicode.IsControl) {
		return s, errNoName
	}
	if isDisabled(s.name) {
		return s, fmt.Errorf("%.40q is not a name; to disable a line, begin it with #", s.name)
	}
	key, err := parseKey(rest)
	if text, after := cutField(rest, " \t"); err != nil && !looksLikeKeyType(text) && after != "" {
		if s.options, err = parseOptions(text); err != nil {
			return s, err
		}
		key, err = parseKey(after)
	}
	if err != nil {
		return s, err
	}
	s.fingerprint = ssh.FingerprintSHA256(key)
	return s, CheckKey(key)
}

// isDisabled reports whether names begins like a comment or a marker of another format, or only
// excludes names.
func isDisabled(names string) bool {
	return strings.HasPrefix(names, ";") || strings.HasPrefix(names, "//") || names == "@revoked" || names == "@cert-authority" ||
		!slices.ContainsFunc(strings.Split(names, ","), func(name string) bool { return !strings.HasPrefix(name, "!") })
}

func looksLikeKeyType(text string) bool {
	return strings.HasPrefix(text, "ssh-") || strings.HasPrefix(text, "ecdsa-") || strings.HasPrefix(text, "sk-")
}

var errInvalidKey = errors.New("invalid key: want the contents of a .pub file after the name")

// parseKey parses "TYPE KEY [COMMENT]".
func parseKey(text string) (ssh.PublicKey, error) {
	fields := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || r == '\t' })
	if len(fields) < 2 {
		return nil, errInvalidKey
	}
	blob, err := base64.StdEncoding.DecodeString(fields[1])
	var header struct {
		Type string
		Rest []byte `ssh:"rest"`
	}
	if err != nil || ssh.Unmarshal(blob, &header) != nil || header.Type != fields[0] {
		return nil, errInvalidKey
	}
	key, err := ssh.ParsePublicKey(blob)
	switch {
	case err == nil && key.Type() == header.Type:
		return key, nil
	case slices.Contains(keyTypes, header.Type):
		return nil, errInvalidKey
	}
	// The line has the content of a .pub file, for example from a later version of OpenSSH.
	return nil, fmt.Errorf("keys of type %.64q are not supported", header.Type)
}

// cutField cuts text at the first of the separators outside double quotes. rest does not begin with
// a separator.
func cutField(text, separators string) (field, rest string) {
	quoted := false
	for i := 0; i < len(text); i++ {
		switch {
		case strings.HasPrefix(text[i:], `\"`):
			i++
		case text[i] == '"':
			quoted = !quoted
		case !quoted && strings.IndexByte(separators, text[i]) >= 0:
			return text[:i], strings.TrimLeft(text[i:], separators)
		}
	}
	return text, ""
}
