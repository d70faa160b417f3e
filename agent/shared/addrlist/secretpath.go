package addrlist

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"serf/agent/shared/file"
)

// This file recognises the commands that only name the files of their secrets.

var (
	// pathEndings are the endings of names by which settings and flags announce a path.
	pathEndings = []string{"file", "path", "dir", "directory", "application_credentials"}
	// doubtfulWords and doubtfulFlags often, but not always, come before a secret.
	doubtfulWords = []string{"pass", "pw", "key", "auth", "bearer", "cookie", "header", "user", "login"}
	doubtfulFlags = []string{"-p", "-P", "-u", "-H"}
)

// RedactExceptPaths is Redact for a configuration that may be loaded again. It returns a command
// whole if that only names the files of its secrets, as in "--token-file /etc/token --region eu".
func RedactExceptPaths(addr string) string {
	source, isLocal := ParseSource(addr)
	name, _ := findSecret(addr)
	if isLocal && source.IsProgram() && name >= 0 && hasNoSecret(addr[name:]) {
		return addr
	}
	return Redact(addr)
}

// RedactCommand truncates a shell command before its first secret. It returns a command whole if
// that only names the files of its secrets.
func RedactCommand(command string) string {
	if found := unnamedSecret().FindStringSubmatchIndex(command); found != nil {
		command = command[:max(found[3], found[5])] + "..."
	}
	if name, _ := findSecret(command); name >= 0 && !hasNoSecret(command[name:]) {
		return hideSecrets(command)
	}
	return command
}

// unnamedSecret matches credentials in a URL, an HTTP header or curl's -u. The secret follows the
// group that has matched.
var unnamedSecret = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(://[^\s/:@]*:)[^\s/]+@|((?i:authorization|token|api-?key):|\s(?:-u\s*|--user[\s=]+)[^\s:]+:)\s*[^\s/]`)
})

// IsPlainSetting reports whether neither the name nor the value of a setting suggests a secret.
func IsPlainSetting(name, value string) bool { return hasNoSecret(name + "=" + value) }

// hasNoSecret reports whether arguments consist of the paths of secrets and of plain words. A
// secret need not have a telling name, as in "postgres://user:X@db", so all else counts as one.
func hasNoSecret(arguments string) bool {
	if passwordInURL().MatchString(arguments) || namesSecret(arguments) {
		return false
	}
	// The separators of a URL's query are included.
	words := strings.FieldsFunc(withEqualSigns(arguments), func(c rune) bool { return strings.ContainsRune("=?&"+spaces+quotes, c) })
	for i := 0; i < len(words); i++ {
		switch {
		case !maySignalSecret(words[i]) && isPlain(words[i]):
			// It is harmless.
		case i > 0 && isLongFlag(words[i-1]) && words[i][0] == '/' && isPlain(words[i]):
			// It is a path and not a flag of Windows, as in "--mount /secret".
		case announcesPath(words[i]) && i+1 < len(words) && mayBePath(words[i+1]):
			i++
		default:
			return false
		}
	}
	return true
}

// nameBytesMax is the length above which the name of a setting or flag counts as a secret.
const nameBytesMax = 1024

// namesSecret reports whether a setting or flag in arguments is named as a secret, and not as its
// path. Such a name may itself look like a path, as in "https://host/api/token=X".
func namesSecret(arguments string) bool {
	for start, end := range names(arguments) {
		// A name that continues after a colon is yielded again, so a long one takes quadratic time.
		if end-start > nameBytesMax {
			return true
		}
		name := strings.Trim(arguments[start:end], quotes)
		if strings.HasSuffix(arguments[:start], "=") {
			// In the query of a URL, the name follows the value of the previous setting.
			name = name[strings.LastIndexByte(name, '&')+1:]
		}
		lastPart := name[strings.LastIndexAny(name, "/?&")+1:]
		isSuspicious := containsAny(strings.ToLower(name), secretWords) || maySignalSecret(lastPart)
		if isSuspicious && !announcesPath(name) {
			return true
		}
	}
	return false
}

var passwordInURL = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`:\S*@`) })

// maySignalSecret reports whether word may be the name of a secret.
func maySignalSecret(word string) bool {
	isFlag := func(flag string) bool { return strings.HasPrefix(word, flag) }
	name := strings.ToLower(word)
	// A word whose only slash is its first character may be a flag of Windows, such as /password.
	isPath := strings.LastIndex(name, "/") > 0
	// Lists for clouds select their hosts with tag_key.
	isHarmless := isPath || name == "tag_key" || name == "--tag-key"
	hasWord := containsAny(name, secretWords) || containsAny(name, doubtfulWords)
	return slices.ContainsFunc(doubtfulFlags, isFlag) || (hasWord && !isHarmless)
}

func announcesPath(word string) bool {
	name := strings.ToLower(word)
	return slices.ContainsFunc(pathEndings, func(ending string) bool { return strings.HasSuffix(name, ending) })
}

// mayBePath reports whether the value of a flag for a path does not look like a secret. A CI job
// may pass the secret itself there.
func mayBePath(value string) bool {
	hasPathSyntax := strings.ContainsAny(value, `/\.$`)
	return !strings.HasPrefix(value, "-") && (isPlain(value) || (hasPathSyntax && file.Redact(value) == value))
}

// plainPart matches a word in one case or in camel case, a port, or a short name such as "ec2".
var plainPart = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([a-z]{1,15}|[A-Z]{1,15}|[a-z]*([A-Z][a-z]+){1,4}|\d{1,5}|\w{1,4})$`)
})

// isPlain reports whether text has only plain parts between its punctuation, as "eu-west-1a" has.
func isPlain(text string) bool {
	parts := strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune(`-_./\:,~$[]{}*`, c) })
	return !slices.ContainsFunc(parts, func(part string) bool { return !plainPart().MatchString(part) })
}
