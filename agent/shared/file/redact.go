package file

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"unicode"
)

// Redacted stands in for a secret that was given instead of a path. No file has this name.
const Redacted = "<hidden: looks like a secret instead of a path>"

// Redact returns path, or Redacted if it looks like a key, a password or the content of a file,
// and no such file exists.
// Use the result instead of path, so that no message can quote the secret.
//
// A CI job has its key in a variable, and passes that where the name of a file is expected.
func Redact(path string) string {
	if exists(path) {
		return path
	}
	if isContent(path) || isPassword(path) || (isEncoded(path) && !startsInDirectory(path)) {
		return Redacted
	}
	return path
}

// RedactToken is Redact for the path of a file with tokens, which can have any form. It keeps only
// what is evidently a path.
func RedactToken(path string) string {
	if path == "" || exists(path) || startsInDirectory(path) || usualPath().MatchString(path) {
		return Redact(path)
	}
	return Redacted
}

// usualPath matches usual names of files with tokens, and absolute paths. Capital letters after a
// slash may be base64.
var usualPath = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^tokens?$|\.(conf|json|key|tokens?|txt)$|^~?/[^A-Z]*$|^~/|^[A-Za-z]:[\\/]`)
})

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// startsInDirectory reports whether path has several elements, and the first one exists. Keys in
// base64 contain slashes, too.
func startsInDirectory(path string) bool {
	path = filepath.ToSlash(path)
	for i := 1; i < len(path); i++ {
		if path[i] == '/' && path[i-1] != '/' {
			return exists(path[:i])
		}
	}
	return false
}

// isContent reports whether text has several lines, a PEM block or JSON with strings.
func isContent(text string) bool {
	text = strings.Trim(text, "' \t\r\n")
	isJSON := (strings.HasPrefix(text, "[") || strings.HasPrefix(text, "{")) && strings.Contains(text, `"`)
	return isJSON || strings.Contains(text, "\n") || strings.Contains(text, "-----BEGIN") || strings.Contains(text, "PRIVATE KEY")
}

// usualName matches what a password rarely has: the parts of a path, an unexpanded variable, a word
// that names such a file, or only lower-case words with numbers at their ends.
var usualName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[/\\ ="\[]|\.[a-z]{1,7}$|^[$%]|^[a-z]*\d*([-_.][a-z]*\d*)+$|` +
		`(?i:key|gossip|crypt|cert|tls|conf|serf|sign|token|ssh|id_)`)
})

// isPassword reports whether text is more probably a password than the name of a file.
func isPassword(text string) bool {
	const bytesMin = 12
	return len(text) >= bytesMin && strings.ContainsAny(text, "0123456789!#$%&*+?@^") && !usualName().MatchString(text)
}

// encoded matches at least 15 bytes in base64, or 10 in hexadecimal digits.
var encoded = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w+/-]{20,}=*$`) })

// isEncoded reports whether text is more probably random bytes than words.
func isEncoded(text string) bool {
	text = strings.Trim(text, "\"'[] \t\r\n")
	hasBothCases := strings.ContainsFunc(text, unicode.IsUpper) && strings.ContainsFunc(text, unicode.IsLower)
	isHex := strings.Trim(strings.ToLower(text), "0123456789abcdef-") == ""
	return encoded().MatchString(text) && (hasBothCases || isHex || strings.HasSuffix(text, "="))
}
