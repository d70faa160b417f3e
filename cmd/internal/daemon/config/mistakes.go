package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"unicode"

	"serf/agent"
	"serf/agent/journal"
	"serf/agent/shared/addrlist"
	"serf/agent/shared/diskwait"
	"serf/agent/shared/file"
	"serf/membership"
)

// InputWarnings returns warnings about text that has no effect or can never work, each in the form
// "problem; remedy". None quotes a secret. Call it after Secrets.Fill.
func (c Config) InputWarnings() []Warning {
	// found has one result for each look, in the order of the looks.
	const others = 2 // the looks before those of the join addresses
	found, late := runLooks("the files named in the configuration", slices.Concat(
		[]look{c.tagMistakes, lookAt("the tokens file", "tokens "+c.AuthTokensFile, c.tokenMistakes)},
		joinLooks("start_join", c.StartJoin), joinLooks("retry_join", c.RetryJoin)))
	tags, tokens, joins := found[0], found[1], found[others:]
	start, retry := slices.Concat(joins[:len(c.StartJoin)]...), slices.Concat(joins[len(c.StartJoin):]...)
	settings := slices.Concat(c.Ignored, c.unusedKeys(), c.oldProtocol(), c.textMistakes())
	return unique(slices.Concat(AsWarnings(settings...), tags, limitWarnings(start),
		limitWarnings(retry), AsWarnings(c.hostMistakes()...), tokens, late))
}

// unusedKeys returns warnings about settings of features that are not enabled.
func (c Config) unusedKeys() (warnings []string) {
	isSocket := func(addr string) bool { return strings.HasPrefix(addr, "unix:") }
	defaults := Default()
	for _, f := range []struct {
		prefixes []string // of the keys of the feature
		enabled  bool
		needs    string
	}{
		{[]string{"encrypt_cipher"}, c.EncryptKey != "" || c.EncryptKeyFile != "" || c.KeyringFile != "", "an encryption key"},
		{[]string{"cluster_label_"}, c.ClusterLabel != "", "'cluster_label'"},
		{[]string{"rpc_socket_"}, isSocket(c.RPCAddr), "a unix:// address in 'rpc_addr'"},
		{[]string{"http_socket_"}, isSocket(c.HTTPAddr), "a unix:// address in 'http_addr'"},
		{[]string{"http_tls_", "http_hosts", "http_anonymous"}, c.HTTPAddr != "", "'http_addr'"},
		{[]string{"dns_"}, c.DNSAddr != "", "'dns_addr'"},
		{[]string{"retry_"}, len(c.RetryJoin) > 0, "'retry_join'"},
		{[]string{"syslog_"}, c.EnableSyslog, "'enable_syslog'"},
		{[]string{"handler_"}, len(c.EventHandlers) > 0, "'event_handlers'"},
		{[]string{"check_"}, len(c.Checks) > 0, "'checks'"},
		{[]string{"mdns.disable_"}, c.Discover != "", "'discover'"},
	} {
		for _, k := range keys {
			belongs := slices.ContainsFunc(f.prefixes, func(p string) bool { return strings.HasPrefix(k.name, p) })
			if belongs && !f.enabled && !equal(k.field(&c), k.field(&defaults)) {
				warnings = append(warnings, fmt.Sprintf("%s has no effect without %s; set that too, or remove it", k.displayName(), f.needs))
			}
		}
	}
	for _, h := range c.EventHandlers {
		if text := strings.TrimSpace(h); text == "" || strings.Index(text, "=") == len(text)-1 {
			warnings = append(warnings, fmt.Sprintf("'event_handlers' contains %q, which does not specify a script; add one, or remove the entry", h))
		}
	}
	if c.MsgpackUseNewTimeFormat {
		warnings = append(warnings, "'msgpackusenewtimeformat' has no effect, because no message contains a time; remove it")
	}
	return warnings
}

// protocolWithQueries is the first protocol version with which an agent sends queries.
const protocolWithQueries = 4

// oldProtocol returns a warning that names what the protocol version lacks, if anything.
func (c Config) oldProtocol() []string {
	if c.Protocol < membership.ProtocolVersionMin || c.Protocol >= protocolWithQueries {
		return nil
	}
	limits := "cannot send queries (serf query, serf keys, serf reachability)"
	if c.Protocol < membership.ProtocolWithTags {
		limits = "announces only the role tag and " + limits
	}
	return []string{fmt.Sprintf("%s is %d, so this agent %s; remove 'protocol'",
		keyNamed("protocol").displayName(), c.Protocol, limits)}
}

// textMistake returns what is probably left over from a shell, a template or an editor in text, as
// "problem; remedy", or "".
func textMistake(text string) string {
	switch {
	case isQuoted(text):
		return "is in quotation marks, which are part of the value; remove them"
	case addrlist.IsTemplate(text):
		return "contains an unexpanded variable; replace it with its value"
	case strings.TrimSpace(text) != text:
		return "begins or ends with a space, which is part of the value; remove it"
	case strings.ContainsFunc(text, isInvisible):
		return "contains an invisible character; remove it"
	}
	return ""
}

// isAddressTemplate reports whether text is a template of Consul, such as {{ GetPrivateIP }}.
func isAddressTemplate(text string) bool {
	_, action, _ := strings.Cut(text, "{{")
	return strings.HasPrefix(strings.TrimLeft(action, "- "), "Get")
}

// isInvisible reports control and format characters, except the joiners of emoji and of scripts
// such as Persian.
func isInvisible(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Cf) && !unicode.Is(unicode.Join_Control, r)
}

// isQuoted reports whether text is one pair of quotation marks with something between them.
func isQuoted(text string) bool {
	runes := []rune(text)
	isQuote := func(r rune) bool { return strings.ContainsRune(addrlist.Quotes, r) }
	n := len(runes)
	return n >= 2 && isQuote(runes[0]) && isQuote(runes[n-1]) && !slices.Contains(runes[1:n-1], runes[0])
}

// textMistakes returns warnings about the keys whose value is a text.
func (c Config) textMistakes() (warnings []string) {
	for _, k := range keys {
		text, ok := k.field(&c).(*string)
		if !ok || k.name == "encrypt_key" { // Resolve rejects all that is not base64
			continue
		}
		mistake := textMistake(*text)
		switch {
		case k.secret && strings.Contains(strings.TrimSpace(*text), "\n"):
			mistake = "has several lines, which are all part of the token; remove comments and other lines"
		case k.secret && !isQuoted(*text) && addrlist.IsTemplate(*text) && !strings.ContainsAny(*text, "})"):
			mistake = "" // any character can be part of a token
		case (k.name == "bind" || k.name == "advertise") && isAddressTemplate(*text):
			mistake = "contains a template, which is not evaluated; remove it, and specify the interface with 'interface' (-iface), " +
				"or the network with 'advertise' (-advertise)"
		case k.isPath() && strings.HasPrefix(*text, "~"):
			mistake = "begins with ~, which only a shell expands; use the full path"
		}
		if mistake != "" {
			warnings = append(warnings, k.displayName()+" "+mistake)
		}
	}
	return warnings
}

// ReadStartTags returns the tags with which the agent starts, and warnings about the text of the
// tags file. The tags are not known if that file is unusable, which Check reports, or is a pipe,
// which could not be read again. It blocks while the disk is hung.
func (c Config) ReadStartTags() (tags map[string]string, warnings []string, isKnown bool) {
	info, err := os.Stat(c.TagsFile)
	if c.TagsFile == "" || errors.Is(err, fs.ErrNotExist) {
		return c.Tags, nil, true
	}
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil, false
	}
	tags, content, err := file.ReadTags(c.TagsFile)
	return tags, ignoredText(c.TagsFile, content), err == nil
}

// tagsAtStart holds the results of ReadStartTags.
type tagsAtStart struct {
	tags     map[string]string
	warnings []string
	isKnown  bool
}

// startTags is ReadStartTags with a timeout. It fails only if the disk of the tags file is hung.
func (c Config) startTags() (tagsAtStart, error) {
	if c.TagsFile == "" {
		return tagsAtStart{tags: c.Tags, isKnown: true}, nil
	}
	return diskwait.Look("tags "+c.TagsFile, func() (s tagsAtStart) {
		s.tags, s.warnings, s.isKnown = c.ReadStartTags()
		return s
	})
}

// tagMistakes returns warnings about the tags, and about the text of the tags file.
func (c Config) tagMistakes() []Warning {
	start, err := c.startTags()
	if err != nil {
		return notChecked("the tags file", err)
	}
	tags, warnings := start.tags, start.warnings
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		if mistake := textMistake(name); mistake != "" {
			warnings = append(warnings, fmt.Sprintf("the tag name %q %s", name, mistake))
		} else if strings.ContainsAny(name, addrlist.Quotes) {
			warnings = append(warnings, fmt.Sprintf("the tag name %q contains a quotation mark; remove it", name))
		} else if mistake := textMistake(tags[name]); mistake != "" {
			warnings = append(warnings, fmt.Sprintf("the tag %q %s", name, mistake))
		} else if value := tags[name]; len(value) > 1 && strings.LastIndex(value, "=") == 0 {
			// The user has typed -tag role==web, for example.
			warnings = append(warnings, fmt.Sprintf("the tag %q begins with =, which is part of the value; remove it", name))
		}
	}
	return AsWarnings(firstWarnings(warnings)...)
}

// joinLooks returns a look for each address of the key called name.
func joinLooks(name string, addrs []string) (looks []look) {
	for _, addr := range addrs {
		looks = append(looks, func() []Warning { return joinMistakes(name, addr) })
	}
	return looks
}

// joinMistakes returns a warning if a valid address of the key called name can never work, or
// warnings about such lines in its file. JoinWarnings has the invalid addresses.
func joinMistakes(name, addr string) []Warning {
	if agent.ValidateJoinAddr(addr) != nil {
		return nil
	}
	if mistake := addrlist.Mistake(addr); mistake != "" {
		text := fmt.Sprintf("'%s': %s is invalid: %s", name, addrlist.Describe(addr), mistake)
		return AsWarnings(text)
	}
	source, isLocal := addrlist.ParseSource(addr)
	if !isLocal || source.IsProgram() {
		return nil
	}
	prefix := fmt.Sprintf("'%s': %s", name, journal.QuoteUnprintable(addr))
	return lookAt(prefix, "lines "+addr, func() []Warning { return lineMistakes(prefix, source) })()
}

// lineMistakes does not quote lines, because the file may be one with secrets.
func lineMistakes(prefix string, source addrlist.Source) (warnings []Warning) {
	if !source.IsRegularFile() {
		return nil
	}
	entries, err := source.Read(context.Background())
	if errors.Is(err, diskwait.ErrHung) {
		return notChecked(prefix, err)
	}
	if err != nil {
		return AsWarnings(fmt.Sprintf("%s cannot be used: %v", prefix, err))
	}
	for _, e := range entries {
		mistake := addrlist.LineMistake(e.Addr)
		if mistake == "" && agent.ValidateJoinAddr(e.Addr) != nil {
			mistake = "it is not an address; write HOST or HOST:PORT"
		}
		if mistake != "" {
			text := fmt.Sprintf("%s: line %d is invalid: %s", prefix, e.Line, mistake)
			warnings = append(warnings, Warning{Text: text})
		}
	}
	return warnings
}

// hostMistakes returns warnings about entries of http_hosts that no request can match.
func (c Config) hostMistakes() (warnings []string) {
	for _, entry := range c.HTTPHosts {
		host := entry
		if _, rest, isURL := strings.Cut(entry, "://"); isURL {
			host = rest
		}
		host, _, _ = strings.Cut(host, "/")
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		host = strings.TrimSuffix(host, ".")
		mistake := addrlist.Mistake(strings.TrimPrefix(strings.TrimPrefix(host, "*"), "."))
		switch {
		case strings.ContainsAny(entry, ", "):
			mistake = "it seems to contain several names; give each its own flag or list element"
		case mistake == "" && host != entry:
			mistake = fmt.Sprintf("only the host name is compared; write %q", host)
		}
		if mistake != "" {
			warnings = append(warnings, fmt.Sprintf("'http_hosts' (-http-host): %q never matches: %s", entry, mistake))
		}
	}
	return firstWarnings(warnings)
}

// tokenMistakes returns a warning if the tokens file has only comments and empty lines.
func (c Config) tokenMistakes() []Warning {
	// A pipe could not be read again. The start reports the errors of the file.
	if info, err := os.Stat(c.AuthTokensFile); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	text, err := file.ReadText(c.AuthTokensFile, FileBytesMax)
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			return nil
		}
	}
	return AsWarnings(keyNamed("auth_tokens_file").displayName() +
		" does not contain any tokens yet; add a line of the form ROLE NAME TOKEN")
}
