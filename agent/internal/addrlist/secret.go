package addrlist

import (
	"slices"
	"strings"
)

// secretWords are the parts of names by which settings and flags announce a secret.
var secretWords = []string{"secret", "token", "passw", "credential", "apikey", "api_key", "api-key", "access_key", "access-key"}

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

// hideSecrets truncates text after the first setting or flag that is named as a secret. The rest is
// omitted too, because quotes can extend the value.
func hideSecrets(text string) string {
	start := 0
	for end, c := range text {
		if c != '=' && c != ' ' {
			continue
		}
		name := strings.ToLower(text[start:end])
		takesValue := c == '=' || strings.HasPrefix(name, "-")
		if takesValue && slices.ContainsFunc(secretWords, func(word string) bool { return strings.Contains(name, word) }) {
			return text[:end+1] + "..."
		}
		start = end + 1
	}
	return text
}
