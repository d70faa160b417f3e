package addrlist

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"serf/agent/file"
)

// secretWords are the parts of names by which settings and flags announce a secret.
var secretWords = []string{"secret", "token", "passw", "credential", "apikey", "api_key", "api-key", "access_key", "access-key"}

// pathWords are the endings of names by which settings and flags announce a path.
var pathWords = []string{"file", "path", "dir", "directory"}

// These characters separate and enclose the words of a command.
const (
	spaces = " \t\r\n"
	quotes = `"'`
)

// HasSettings reports whether a join address consists of settings for a cloud, as in Consul's
// "provider=aws secret_access_key=X". Such an address must not be sent to a name server.
func HasSettings(addr string) bool {
	if _, isLocal := ParseSource(addr); isLocal || !strings.Contains(addr, "=") {
		return false
	}
	// The name of a member may contain "=", but a secret may also contain "/".
	name, host, isNamed := strings.Cut(addr, "/")
	return !isNamed || strings.Contains(host, "=") || strings.Contains(name, "provider=") || hideSecrets(name) != name
}

// Redact returns a join address for logs and errors. It omits the settings for a cloud, and the
// arguments of a program from the first secret on.
func Redact(addr string) string {
	if source, ok := ParseSource(addr); ok && source.IsProgram() {
		return hideSecrets(addr)
	}
	if HasSettings(addr) {
		name, _, _ := strings.Cut(addr, "=")
		return name + "=..."
	}
	return addr
}

// RedactExceptPaths is Redact for a configuration that may be loaded again. It keeps the arguments
// of a program that only name the file of a secret, as in "--token-file /etc/token".
func RedactExceptPaths(addr string) string {
	if source, ok := ParseSource(addr); ok && source.IsProgram() {
		return hideSecretsExcept(addr, namesFile)
	}
	return Redact(addr)
}

// namesFile reports whether the value of a setting or flag is evidently a path. The name alone is
// not enough, because a CI job may pass the secret where the path is expected.
func namesFile(name, value string) bool {
	if value == "" || file.RedactToken(value) != value {
		return false
	}
	if slices.ContainsFunc(pathWords, func(word string) bool { return strings.HasSuffix(name, word) }) {
		return true
	}
	// GOOGLE_APPLICATION_CREDENTIALS takes a path, but a password can also begin with a slash.
	return filepath.IsAbs(value) && isBelowExistingDir(value)
}

// isBelowExistingDir reports whether a directory of path exists, other than the root.
func isBelowExistingDir(path string) bool {
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil {
			return true
		}
	}
	return false
}

// redactStartError replaces an error that quotes the name of the program, if that name has a
// secret. In "exec:TOKEN=X /bin/list", which is written for a shell, the name is "TOKEN=X".
func (s Source) redactStartError(err error) error {
	quotesName := errors.As(err, new(*exec.Error)) || errors.As(err, new(*fs.PathError))
	if quotesName && hideSecrets(s.program[0]) != s.program[0] {
		return errors.New("the first word is not a program; no shell runs the command, so put env before a variable")
	}
	return err
}

// hideSecrets truncates text after the first setting or flag that is named as a secret. The rest is
// omitted too, because quotes can extend the value.
func hideSecrets(text string) string {
	return hideSecretsExcept(text, func(_, _ string) bool { return false })
}

// hideSecretsExcept is hideSecrets, but skips the settings and flags that isHarmless accepts. That
// function gets the name in lower case, and the first word of the value.
func hideSecretsExcept(text string, isHarmless func(name, value string) bool) string {
	start := 0
	for end, c := range text {
		if !strings.ContainsRune("="+spaces, c) {
			continue
		}
		name := strings.ToLower(strings.Trim(text[start:end], quotes))
		takesValue := c == '=' || strings.HasPrefix(name, "-")
		soundsSecret := slices.ContainsFunc(secretWords, func(word string) bool { return strings.Contains(name, word) })
		if takesValue && soundsSecret && !isHarmless(name, firstWord(text[end+1:])) {
			return text[:end+1] + "..."
		}
		start = end + 1
	}
	return text
}

// firstWord returns the first word of text without its quotes.
func firstWord(text string) string {
	for word := range strings.FieldsSeq(text) {
		return strings.Trim(word, quotes)
	}
	return ""
}
