package snapshot

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file has the lines that only describe members: their tags, and when they departed. Other
// readers skip these comments, and may add lines of their own, so every other line overrides them.

// About is what a snapshot knows about a member besides its address and status.
type About struct {
	// Tags is nil if the file does not have them, and empty if the member has none.
	Tags map[string]string
	// Since is the Unix time from which the member counts as departed, or 0 if that is not known.
	Since int64
}

// tagsBytesMax limits the quoted tags of a member, so that its line fits one checksum.
const tagsBytesMax = 3 << 10

// quoteTags returns the text of tags in a line: "" if they are not known, or else "{}" with the
// quoted keys and values between the braces.
func quoteTags(tags map[string]string) string {
	if tags == nil {
		return ""
	}
	text := []byte{'{'}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		text = strconv.AppendQuote(strconv.AppendQuote(text, key), tags[key])
	}
	if len(text) >= tagsBytesMax {
		return ""
	}
	return string(text) + "}"
}

// parseTags is the inverse of quoteTags. It returns nil for a malformed text.
func parseTags(text string) map[string]string {
	rest, ok := strings.CutPrefix(text, "{")
	tags := make(map[string]string)
	for ok && rest != "}" {
		var key string
		if key, rest, ok = cutQuoted(rest); ok {
			tags[key], rest, ok = cutQuoted(rest)
		}
	}
	if !ok {
		return nil
	}
	return tags
}

func cutQuoted(text string) (value, rest string, ok bool) {
	quoted, err := strconv.QuotedPrefix(text)
	if err != nil {
		return "", "", false
	}
	value, err = strconv.Unquote(quoted)
	return value, text[len(quoted):], err == nil
}

func appendAbout(dst []byte, m *member) []byte {
	if m.since == 0 && m.tags == "" {
		return dst
	}
	dst = strconv.AppendInt(append(dst, aboutPrefix...), m.since, 10)
	dst = strconv.AppendQuote(append(dst, ' '), m.name)
	return append(append(dst, m.tags...), '\n')
}

// applyAbout applies the text after aboutPrefix. Wrong tags would select a member for the wrong
// runs, so a damaged line is skipped.
func (s *State) applyAbout(rest []byte, intact bool) (reason string) {
	digits, text, _ := strings.Cut(string(rest), " ")
	since, err := strconv.ParseInt(digits, 10, 64)
	name, tags, ok := cutQuoted(text)
	if err != nil || !ok || !intact || len(tags) > tagsBytesMax {
		return numberReason(err == nil && ok)
	}
	if m := s.find(name); m != nil {
		s.setAbout(m, since, tags)
	}
	return ""
}

func (s *State) recordAbout(dst []byte, name string, about About) []byte {
	m, tags := s.find(name), quoteTags(about.Tags)
	if m == nil || s.leaving || (m.since == about.Since && m.tags == tags) {
		return dst
	}
	s.setAbout(m, about.Since, tags)
	return appendAbout(dst, m)
}

func (s *State) setAbout(m *member, since int64, tags string) {
	s.tagBytes += len(tags) - len(m.tags)
	m.since, m.tags = since, tags
}

// recordLeft first removes the member for other readers, which must not contact it.
func (s *State) recordLeft(dst []byte, r Record) []byte {
	addr, ok := addrText(r.Addr)
	if m := s.find(r.Name); m != nil && m.left {
		return dst
	}
	dst = s.recordGone(dst, r.Name)
	if !ok || s.leaving || s.setLeft([]byte(r.Name), []byte(addr)) != "" {
		return dst
	}
	return appendDeparted(dst, leftPrefix, r.Name, addr)
}

// setLeft is setFailed for a member that has left. Both kinds share the limit failedMax.
func (s *State) setLeft(name, addr []byte) string {
	reason := s.setFailed(name, addr)
	if m := s.find(string(name)); m != nil && !m.alive {
		m.left = true
	}
	return reason
}
