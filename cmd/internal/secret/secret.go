// Package secret removes keys and tokens from messages. A message quotes the input that it is
// about, and a script may have passed the wrong variable as any input.
package secret

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"serf/agent/shared/file"
)

// Hidden stands in for a secret.
const Hidden = "<hidden: looks like a secret>"

// tokenBytesMin keeps a weak token such as "serf" from hiding the words of a message.
const tokenBytesMin = 8

// privateKey matches a private key in PEM, also if it is quoted or truncated.
var privateKey = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----(?:[^"]*?-----END [A-Z0-9 ]*PRIVATE KEY-----|(?:[\w+/=\s]|\\[nr])*)`)
})

// tokenPrefixes begin the tokens of GitHub, GitLab, Slack and Vault.
var tokenPrefixes = []string{
	"gho_", "ghp_", "ghs_", "ghu_", "ghr_", "github_pat_", "glpat-", "gldt-", "glrt-", "glcbt-",
	"xoxa-", "xoxb-", "xoxp-", "hvs.", "hvb.",
}

// token matches, as its first group, a gossip key of 16 or 32 bytes, a token with one of the
// tokenPrefixes, or a JSON Web Token. A key of 24 bytes has no padding, and looks like a path.
var token = sync.OnceValue(func() *regexp.Regexp {
	prefixes := strings.ReplaceAll(strings.Join(tokenPrefixes, "|"), ".", `\.`)
	return regexp.MustCompile(`(?:^|[^A-Za-z0-9+/])([A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{43}=|` +
		`(?:` + prefixes + `)[\w-]{16,}(?:\.[\w-]+)*|eyJ[\w-]{8,}\.[\w-]+\.[\w-]*)`)
})

// mayHaveSecret reports whether privateKey or token can match input. Each call of the program scans
// its arguments, and usually need not compile these expressions.
func mayHaveSecret(input string) bool {
	const keyCharactersMin = 22 // before the padding
	has := func(part string) bool { return strings.Contains(input, part) }
	return strings.LastIndexByte(input, '=') >= keyCharactersMin || has("PRIVATE KEY") || has("eyJ") ||
		slices.ContainsFunc(tokenPrefixes, has)
}

// A Filter hides the secrets that it has been given. The zero value is ready for use, and a nil
// Filter hides nothing. It is safe for concurrent use.
type Filter struct {
	mu    sync.Mutex
	known []string // the longest first, because one may contain another
}

// Add adds a key or token of any form.
func (f *Filter) Add(secret string) {
	if f == nil {
		return
	}
	secret = strings.TrimSpace(secret)
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(secret) >= tokenBytesMin && !slices.Contains(f.known, secret) {
		f.known = append(f.known, secret)
		slices.SortStableFunc(f.known, func(a, b string) int { return len(b) - len(a) })
	}
}

// Scan adds what is evidently a secret in input.
func (f *Filter) Scan(input string) {
	if !mayHaveSecret(input) {
		return
	}
	for _, key := range privateKey().FindAllString(input, -1) {
		for line := range strings.Lines(key) { // a list has one entry for each line
			if !strings.HasPrefix(line, "-----") {
				f.addWithParts(line)
			}
		}
	}
	for _, match := range token().FindAllStringSubmatch(input, -1) {
		f.addWithParts(match[1])
	}
}

// addWithParts also adds the parts of secret that messages quote if it is read as a path or as
// NAME/ADDRESS.
func (f *Filter) addWithParts(secret string) {
	f.Add(secret)
	f.Add(strings.TrimRight(secret, "="))
	for part := range strings.SplitSeq(secret, "/") {
		f.Add(part)
	}
}

// Hide returns text without private keys and without the secrets of f.
func (f *Filter) Hide(text string) string {
	if f == nil {
		return text
	}
	if strings.Contains(text, "PRIVATE KEY") {
		text = privateKey().ReplaceAllLiteralString(text, Hidden)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, secret := range f.known {
		text = strings.ReplaceAll(text, secret, Hidden)
	}
	return text
}

// HideAll is Hide for a text that never needs to show a key. It also hides what Scan would find.
func (f *Filter) HideAll(text string) string {
	var found Filter
	text = f.Hide(text)
	found.Scan(text)
	return found.Hide(text)
}

// Hint returns advice if message lacks the name of a file, or "".
func Hint(message string) string {
	if !strings.Contains(message, file.Redacted) {
		return ""
	}
	return "pass the path of a file, not the secret itself; if you did pass a path, the file does not exist (write it as ./NAME to see it in the error)"
}
