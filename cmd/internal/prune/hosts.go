package prune

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"serf/agent/shared/file"
	"serf/cmd/internal/display"
)

// This file finds the names of members in the output of the program. That can be a list, a table or
// JSON, so it is not parsed. A name counts wherever it is not a part of a longer word, as for
// grep -iwF: "web3:stopped" and "web3.example.com" have web3, but "web30" and "web3-b" do not.

// hosts has the names that the output contains, in the form of normalize.
type hosts struct {
	whole map[string]bool
	bare  map[string]bool // those that are not a part of a longer name with dots
}

// findHosts looks for names in output, with and without their domains.
func findHosts(output []byte, names []string) hosts {
	wanted, lengths := make(map[string]bool), make(map[int]bool)
	for _, name := range names {
		for _, form := range []string{normalize(name), withoutDomain(name)} {
			wanted[form], lengths[len(form)] = true, true
		}
	}
	h := hosts{make(map[string]bool), make(map[string]bool)}
	for _, text := range readings(output) {
		h.scan(normalize(text), wanted, slices.Sorted(maps.Keys(lengths)))
	}
	return h
}

// scan adds the wanted names in text. lengths has their sorted lengths. A search for each name by
// itself would take minutes with thousands of members and megabytes of JSON.
func (h hosts) scan(text string, wanted map[string]bool, lengths []int) {
	isWord := func(i int) bool { return i >= 0 && i < len(text) && isWordByte(text[i]) }
	for start := range len(text) {
		if isWord(start - 1) {
			continue
		}
		for _, length := range lengths {
			end := start + length
			if end > len(text) {
				break
			}
			if name := text[start:end]; !isWord(end) && wanted[name] {
				followsLabel := isWord(start-2) && text[start-1] == '.'
				precedesLabel := isWord(end+1) && text[end] == '.'
				h.whole[name] = true
				h.bare[name] = h.bare[name] || (!followsLabel && !precedesLabel)
			}
		}
	}
}

// isWordByte reports whether a byte of normalized text continues a word. Only ASCII does, so that a
// byte order mark or a typographic quote never hides a name.
func isWordByte(b byte) bool { return b == '-' || ('a' <= b && b <= 'z') || ('0' <= b && b <= '9') }

// mayExist reports whether the output has the name of a member, with or without its domain.
func (h hosts) mayExist(name string) bool {
	isBlank := normalize(name) == "" // no list could show that such a host exists
	return isBlank || h.whole[normalize(name)] || h.bare[withoutDomain(name)]
}

// unconfirmed returns the names that the output lacks. If two names differ only in their domains,
// it must have these domains: otherwise a list of one region could pass for a list of both.
func (h hosts) unconfirmed(names []string) []string {
	count := make(map[string]int)
	for _, name := range names {
		count[withoutDomain(name)]++
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return h.whole[normalize(name)] || (count[withoutDomain(name)] == 1 && h.mayExist(name))
	})
}

// checkEncoding returns an error if output may have one of the names in an unknown encoding, such
// as "büro" in Latin-1. That host would seem to be gone. ASCII names are found in any case.
func (h hosts) checkEncoding(output []byte, names []string) error {
	i := slices.IndexFunc(names, func(name string) bool {
		return strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) && !h.mayExist(name)
	})
	if i < 0 {
		return nil
	}
	number := 0
	for line := range bytes.Lines(file.Text(output)) {
		number++
		if !utf8.Valid(line) {
			return fmt.Errorf("line %d of its output is not valid UTF-8 and may refer to %s; make it print UTF-8",
				number, display.Printable(names[i]))
		}
	}
	return nil
}

// normalize removes the differences that do not tell hosts apart: case, surrounding space, accents
// as separate characters, and an underscore in place of a hyphen, because a provider's names can
// have one but host names cannot.
func normalize(text string) string {
	// NFKC would turn the symbol in "web3™" into letters, which would hide the name.
	text = norm.NFC.String(strings.TrimSpace(text))
	text = strings.Map(func(r rune) rune {
		if r == '_' {
			return '-'
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, text)
	return norm.NFC.String(text) // some accents combine only with the small letter, as in "ǰ"
}

// withoutDomain returns a normalized name up to its first dot. It returns the whole name if the
// rest is not a domain, as in 10.0.0.2 or web.1.
func withoutDomain(name string) string {
	name = normalize(name)
	host, domain, _ := strings.Cut(name, ".")
	lastLabel := domain[strings.LastIndexByte(domain, '.')+1:]
	if first, _ := utf8.DecodeRuneInString(lastLabel); host == "" || !unicode.IsLetter(first) {
		return name
	}
	return host
}

// readings returns the texts that output may stand for. A wrong one can only keep a member.
func readings(output []byte) []string {
	text := string(file.Text(output))
	// Without its zero bytes, UTF-16 has ASCII names even if it lacks a byte order mark.
	return slices.Compact([]string{string(bytes.ReplaceAll(output, []byte{0}, nil)), text, withoutEscapes(text)})
}

// withoutEscapes decodes the escapes of JSON, and removes the codes for colors. A tool may print
// only the stopped hosts in color, and such a code ends in a letter that would join the name.
func withoutEscapes(text string) string {
	text = regexp.MustCompile(`\\(u[[:xdigit:]]{4}(\\u[[:xdigit:]]{4})*|[nrt"/\\])`).ReplaceAllStringFunc(text, func(escape string) string {
		_ = json.Unmarshal([]byte(`"`+escape+`"`), &escape) // the pattern matches only valid ones
		return escape
	})
	return regexp.MustCompile(`\x1b\[[0-9;]*[A-Za-z]`).ReplaceAllString(text, "")
}
