package addrlist

import (
	"errors"
	"io/fs"
	"iter"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// secretWords are the parts of names by which settings and flags announce a secret.
var secretWords = []string{"secret", "token", "passw", "credential", "apikey", "api_key", "api-key", "access_key", "access-key"}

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

// redactStartError replaces an error that quotes the name of the program, if that name has a
// secret. In "exec:TOKEN=X /bin/list", which is written for a shell, the name is "TOKEN=X".
func (s Source) redactStartError(err error) error {
	quotesName := errors.As(err, new(*exec.Error)) || errors.As(err, new(*fs.PathError))
	if quotesName && hideSecrets(s.program[0]) != s.program[0] {
		return errors.New("the first word is not a program; the command runs without a shell, so use env to set a variable")
	}
	return err
}

// hideSecrets truncates text after the first setting or flag that is named as a secret. The rest is
// omitted too, because quotes can extend the value.
func hideSecrets(text string) string {
	if _, value := findSecret(text); value >= 0 {
		return text[:value] + "..."
	}
	return text
}

// findSecret returns where the name and the value of the first setting or flag begin that is named
// as a secret. Both are -1 if there is none.
func findSecret(text string) (name, value int) {
	searched := 0
	for start, end := range names(text) {
		// A name that continues after a colon is yielded again. Searching it from its start each
		// time would take minutes for a join request of 1 MiB.
		if containsAny(strings.ToLower(text[max(start, searched):end]), secretWords) {
			return start, end + 1
		}
		searched = end
	}
	return -1, -1
}

// names yields where each name of a setting or flag in text begins and ends.
func names(text string) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) {
		beginsFlag := func(at int) bool { return strings.HasPrefix(strings.TrimLeft(text[at:], quotes), "-") }
		start, isFlag := 0, beginsFlag(0)
		for end, c := range withEqualSigns(text) {
			if !strings.ContainsRune("="+spaces, c) {
				continue
			}
			takesValue := c == '=' || isFlag
			if takesValue && !yield(start, end) {
				return
			}
			if text[end] != ':' { // the name may continue, as in "--Vault:Token X"
				start, isFlag = end+1, beginsFlag(end+1)
			}
		}
	}
}

// withEqualSigns replaces the colon of flags in the style of Windows, such as /password:X. It keeps
// the colon of a volume for a container, such as /secrets:/run/secrets, and the colon in the name
// of a long flag for a path, such as --Secrets:Path.
func withEqualSigns(text string) string {
	return flagWithColon().ReplaceAllStringFunc(text, func(flag string) string {
		if isLongFlag(strings.TrimLeft(flag, spaces+quotes)) && announcesPath(flag) {
			return flag
		}
		return strings.Replace(flag, ":", "=", 1)
	})
}

var flagWithColon = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:^|[\s"'])[/-][\w-]+:[^/][\w:-]*`)
})

func isLongFlag(word string) bool { return strings.HasPrefix(word, "--") }

func containsAny(text string, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}
