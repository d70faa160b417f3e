package handler

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"serf/eventbus"
)

// appendText appends the standard input of a script for e. Events about members have a line for
// each member,
//
//	NAME <tab> IP <tab> ROLE <tab> TAG=VALUE,TAG=VALUE <newline>
//
// with sorted tags, and with \t and \n for tabs and newlines within name, role and tags. User
// events and queries have their unmodified payload, followed by a newline if it is not empty and
// does not end in one.
func appendText(b []byte, e eventbus.Event) []byte {
	if e.Type.OfMember() {
		for _, m := range e.Members {
			b = appendMember(b, m)
		}
		return b
	}
	b = append(b, e.Payload...)
	if n := len(e.Payload); n > 0 && e.Payload[n-1] != '\n' {
		b = append(b, '\n')
	}
	return b
}

// runInput returns the standard input of a script that "serf run" starts with the payload of e.
// Text ends in a newline, because "while read" would otherwise skip its last line. Binary data is
// unchanged, because a key with an additional byte is another key.
func runInput(e eventbus.Event) []byte {
	if !utf8.Valid(e.Payload) || slices.Contains(e.Payload, 0) {
		return e.Payload
	}
	return appendText(nil, e)
}

func appendMember(b []byte, m *eventbus.Member) []byte {
	b = append(b, oneField(m.Name)...)
	b = append(b, '\t')
	b = m.Addr.Addr().Unmap().AppendTo(b)
	b = append(b, '\t')
	b = append(b, oneField(m.Tags["role"])...)
	b = append(b, '\t')
	for i, tag := range slices.Sorted(maps.Keys(m.Tags)) {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, oneField(tag)...)
		b = append(b, '=')
		b = append(b, oneField(m.Tags[tag])...)
	}
	return append(b, '\n')
}

var fieldEscapes = strings.NewReplacer("\t", `\t`, "\n", `\n`)

// oneField escapes text so that it stays one field of one line.
func oneField(text string) string { return fieldEscapes.Replace(text) }
