package snapshot

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"serf/eventbus"
)

// This file has the lines that only describe members: their tags, and when they departed. Other
// readers skip these comments, and may add lines of their own, so every other line overrides them.

// About is what a snapshot knows about a member besides its address and status.
type About struct {
	// Tags is nil if the file does not have them, and empty if the member has none.
	Tags map[string]string
	// Since is the Unix time from which the member counts as departed, or 0 if that is not known.
	Since int64
	// IsPrivate reports that the cluster does not list the member, although the writer still has it.
	IsPrivate bool
}

// AboutMember describes m, whose tags are known. departed is zero unless m has failed or left.
func AboutMember(m *eventbus.Member, departed time.Time) About {
	about := About{Tags: m.Tags}
	if about.Tags == nil {
		about.Tags = map[string]string{}
	}
	if !departed.IsZero() {
		about.Since = departed.Unix()
	}
	return about
}

// description is the form of About in a State.
type description struct {
	since     int64
	tags      string // see quoteTags
	isPrivate bool
}

// privateMark precedes the name of a private member in its line.
const privateMark = "private "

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
		key, rest, ok = cutQuoted(rest)
		if ok {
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
	if m.description == (description{}) {
		return dst
	}
	dst = strconv.AppendInt(append(dst, aboutPrefix...), m.since, 10)
	dst = append(dst, ' ')
	if m.isPrivate {
		dst = append(dst, privateMark...)
	}
	dst = strconv.AppendQuote(dst, m.name)
	return append(append(dst, m.tags...), '\n')
}

// applyAbout applies the text after aboutPrefix. Wrong tags would select a member for the wrong
// runs, so a damaged line is skipped.
func (s *State) applyAbout(rest []byte, intact bool) (reason string) {
	digits, text, _ := strings.Cut(string(rest), " ")
	since, err := strconv.ParseInt(digits, 10, 64)
	text, isPrivate := strings.CutPrefix(text, privateMark)
	name, tags, ok := cutQuoted(text)
	if err != nil || !ok || !intact || len(tags) > tagsBytesMax {
		return numberReason(err == nil && ok)
	}
	if m := s.find(name); m != nil {
		s.describe(m, description{since: since, tags: tags, isPrivate: isPrivate})
	}
	return ""
}

func (s *State) recordAbout(dst []byte, name string, about About) []byte {
	m := s.find(name)
	d := description{since: about.Since, tags: quoteTags(about.Tags), isPrivate: about.IsPrivate}
	if m == nil || s.leaving || m.description == d {
		return dst
	}
	s.describe(m, d)
	return appendAbout(dst, m)
}

func (s *State) describe(m *member, d description) {
	s.tagBytes += len(d.tags) - len(m.tags)
	m.description = d
}

// recordLeft first removes the member for other readers, which must not contact it.
func (s *State) recordLeft(dst []byte, r Record) []byte {
	addr, ok := addrText(r.Addr)
	if m := s.find(r.Name); m != nil && m.left {
		return dst
	}
	dst = s.recordGone(dst, r.Name)
	if !ok || s.leaving {
		return dst
	}
	if reason := s.setLeft([]byte(r.Name), []byte(addr)); reason != "" {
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

// aboutAll returns what the file knows about the members, or nil if that is nothing.
func aboutAll(members []*member) map[string]About {
	var all map[string]About
	parsed := make(map[string]map[string]string) // most members have the same tags
	for _, m := range members {
		if m.description == (description{}) {
			continue
		}
		if all == nil {
			all = make(map[string]About, len(members))
		}
		if parsed[m.tags] == nil {
			parsed[m.tags] = parseTags(m.tags)
		}
		all[m.name] = About{Tags: parsed[m.tags], Since: m.since, IsPrivate: m.isPrivate}
	}
	return all
}

func (s *State) recordDrains(dst []byte, drains map[string]string) []byte {
	text := quoteTags(drains)
	if text == cmp.Or(s.drains, "{}") {
		return dst
	}
	s.drains = text
	return append(dst, drainsPrefix+text+"\n"...)
}

// applyDrains applies the text after drainsPrefix. A damaged line could drain the wrong service.
func (s *State) applyDrains(rest []byte, intact bool) (reason string) {
	switch {
	case !intact:
		return reasonDamaged
	case len(rest) > tagsBytesMax:
		return reasonLong
	}
	s.drains = string(rest)
	return ""
}
