package addrlist

import (
	"regexp"
	"strings"
	"sync"
)

// secretSetting matches a setting or a flag whose name announces a secret, with its value. The
// first group is the part before the value.
var secretSetting = sync.OnceValue(func() *regexp.Regexp {
	const name = `[\w-]*(?:secret|token|passw|credential|(?:api|access)[_-]?key)[\w-]*`
	return regexp.MustCompile(`(?i)(` + name + `=|\s-` + name + `\s+)(?:"[^"]*"|'[^']*'|\S+)`)
})

// HasSettings reports whether a join address consists of settings for a cloud, as in Consul's
// "provider=aws secret_access_key=X". Such an address must not be sent to a name server.
func HasSettings(addr string) bool {
	if _, isLocal := ParseSource(addr); isLocal || !strings.Contains(addr, "=") {
		return false
	}
	// The name of a member may contain "=", but a secret may also contain "/".
	name, host, isNamed := strings.Cut(addr, "/")
	return !isNamed || strings.Contains(host, "=") || strings.Contains(name, "provider=") || secretSetting().MatchString(name)
}

// Redact returns a join address for logs and errors. It omits the settings for a cloud, and the
// arguments of a program that are named as secrets.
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

func hideSecrets(text string) string { return secretSetting().ReplaceAllString(text, "$1...") }
