// Package display formats members, and texts that users have chosen, for terminals and scripts.
package display

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"serf/agent/journal"
	"serf/agent/rpc"
)

// Printable escapes characters that would break a line or control a terminal.
func Printable(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }) {
		return s
	}
	q := strconv.Quote(s)
	return strings.ReplaceAll(q[1:len(q)-1], `\"`, `"`)
}

// Text is like Printable, but keeps newlines, tabs and all backslashes.
func Text(s string) string {
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		if r == '\n' || r == '\t' {
			b.WriteRune(r)
		} else {
			b.WriteString(Printable(s[:size]))
		}
		s = s[size:]
	}
	return b.String()
}

// JSON replaces the characters that Printable escapes, and that an encoder has left in the strings
// of the JSON text s, with JSON escapes. The value stays the same.
func JSON(s string) string {
	var b strings.Builder
	for _, r := range s {
		// Characters before the space can only be the white space between values.
		if r < ' ' || unicode.IsPrint(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// Address returns the gossip address of m.
func Address(m rpc.Member) string {
	return net.JoinHostPort(m.Addr.String(), strconv.Itoa(int(m.Port)))
}

// Tags returns the tags as "k=v" joined with commas, sorted by key.
func Tags(tags map[string]string) string {
	var parts []string
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		parts = append(parts, Printable(k+"="+tags[k]))
	}
	return strings.Join(parts, ",")
}

// First joins the first n items, and adds the number of the others.
func First(items []string, n int, separator string) string {
	return journal.JoinFirst(items, n, func(item string) string { return item }, separator, " ")
}

// Count returns n with a noun in singular or plural.
func Count[T int | uint64](n T, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
