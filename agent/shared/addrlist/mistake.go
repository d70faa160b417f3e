package addrlist

import (
	"net/netip"
	"strconv"
	"strings"
	"unicode"

	"serf/agent/shared/procgroup"
)

// Quotes are the quotation marks that editors and environment files leave in a value.
const Quotes = "\"'`“”„‘’«»"

// IsTemplate reports whether text contains a variable that a shell, a container runtime or a
// template should have replaced.
func IsTemplate(text string) bool {
	isVariable := len(text) > 1 && text[0] == '$' && unicode.IsLetter(rune(text[1]))
	return isVariable || strings.Contains(text, "$(") || strings.Contains(text, "${") || strings.Contains(text, "{{")
}

// Mistake returns why a join address can never work and what was probably meant, as
// "problem; remedy". It returns "" if the address may work. The result does not quote addr, which
// may be a line of a file with secrets.
func Mistake(addr string) string {
	if source, ok := ParseSource(addr); ok {
		return source.mistake()
	}
	// Settings may contain anything, but "${SEED:=a}" is a variable.
	if HasSettings(addr) && (!IsTemplate(addr) || strings.Contains(addr, "provider=")) {
		return `a host name cannot contain "="; to get hosts from a cloud provider, use exec:COMMAND`
	}
	if kind, rest, found := strings.Cut(addr, "+"); found && (kind == "dns" || kind == "srv" || kind == "dnssrv") {
		addr = rest
	}
	if _, err := netip.ParsePrefix(addr); err == nil {
		return "it is a network, not a host; list the addresses of two or three members"
	}
	if strings.Contains(addr, "://") {
		return "it is a URL; use HOST or HOST:PORT"
	}
	if _, host, named := strings.Cut(addr, "/"); named { // names of members can be any text
		addr = host
	}
	return hostMistake(addr)
}

// LineMistake is Mistake for a line of a file, which cannot be another list.
func LineMistake(line string) string {
	if _, isLocal := ParseSource(line); isLocal || strings.Contains(line, "dns+") || strings.Contains(line, "srv+") {
		return "a list cannot contain other lists; use HOST or HOST:PORT"
	}
	return Mistake(line)
}

// Describe returns a join address in quotes. It omits the arguments of programs and of cloud
// providers, which can contain secrets.
func Describe(addr string) string {
	if first, _, found := strings.Cut(addr, " "); found && (strings.HasPrefix(addr, "exec:") || strings.Contains(addr, "=")) {
		addr = first + " ..."
	}
	if name, _, found := strings.Cut(addr, "="); found {
		addr = name + "=..."
	}
	return strconv.Quote(addr)
}

// hostMistake is Mistake for "host[:port]".
func hostMistake(text string) string {
	host := text
	if before, _, found := strings.Cut(text, "]"); found && strings.Count(text, "]") == 1 {
		host = strings.TrimPrefix(before, "[")
	} else if strings.Count(text, ":") == 1 {
		host, _, _ = strings.Cut(text, ":")
	}
	isIP := func(text string) bool { _, err := netip.ParseAddr(text); return err == nil }
	switch {
	case IsTemplate(text), strings.Contains(text, "$"):
		return "it contains a variable that was not expanded; use its value instead"
	case strings.ContainsAny(text, Quotes):
		return "it contains quotation marks; remove them"
	case strings.ContainsAny(text, ",;") || len(strings.Fields(text)) > 1:
		return "it seems to contain several addresses; give each its own flag, list element or line"
	case host == "" || isIP(host):
		return ""
	case strings.Contains(host, "+"):
		return "its prefix is unknown; use dns+ or srv+"
	case strings.Contains(host, ":"):
		return "it is not an IPv6 address; use HOST:PORT or [IPV6]:PORT"
	case strings.ContainsFunc(host, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsGraphic(r) }):
		return "it contains a space or an invisible character; remove it"
	case strings.Trim(host, "0123456789.") == "":
		return "it is neither an IP address nor a host name; use four numbers from 0 to 255 without leading zeros"
	case strings.HasPrefix(host, "-") || strings.HasPrefix(host, ".") || strings.Contains(host, ".."):
		return "part of the host name is missing; check for an empty variable"
	case strings.ContainsFunc(host, func(r rune) bool {
		return !unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) && !strings.ContainsRune(".-_", r)
	}):
		return "it contains a character that is not allowed in host names; use HOST or HOST:PORT"
	}
	return ""
}

func (s Source) mistake() string {
	if IsTemplate(s.file) {
		return "it contains a variable that was not expanded; use its value instead"
	}
	return procgroup.Mistake(s.command)
}
