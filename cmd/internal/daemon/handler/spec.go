package handler

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"serf/eventbus"
)

// Handler is a configured event handler: a script with filters for events. It is immutable.
type Handler struct {
	Script  string
	entries []entry // at least one
	service string  // of the filter release:SERVICE; otherwise empty
	value   string  // of the filter value:NAME; otherwise empty
}

// entry is one filter of a handler.
type entry struct {
	text   string // as configured; "*" if empty
	filter eventbus.Filter
	signed bool // run:NAME, release:SERVICE or value:NAME, which match no event
}

// errHint follows the errors of ParseAll.
var errHint = errors.New("hint: filters are member-join, member-leave, member-failed, member-update, member-reap, user, user:NAME, " +
	"query, query:NAME, run:NAME, release:SERVICE, value:NAME and *, separated by commas without spaces; to run a script that contains '=' for all events, " +
	"write '*=SCRIPT'")

// ParseAll parses all texts. The error has a line for each fault. With an error, no handlers are
// returned.
func ParseAll(texts []string) ([]Handler, error) {
	var handlers []Handler
	var errs []error
	for _, text := range texts {
		h, err := parse(text)
		handlers = append(handlers, h)
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, errHint)
	}
	if err := errors.Join(checkSignedNames(handlers), checkSoleHandlers(handlers)); err != nil {
		return nil, err
	}
	return handlers, nil
}

// badFiltersMax is the maximum number of errors for one text, because each of them repeats the
// script.
const badFiltersMax = 8

// parse parses "[FILTER,...=]SCRIPT". The text before the first "=" is a list of filters, unless it
// clearly belongs to a script, as in "FOO=1 command" or "command --option=value". An empty list
// means "*". The error has a line for each invalid filter, up to badFiltersMax.
func parse(text string) (Handler, error) {
	if strings.ContainsRune(text, 0) {
		return Handler{}, fmt.Errorf("event handler %q contains a NUL character, which is not allowed in a command line", text)
	}
	filters, script, found := strings.Cut(text, "=")
	// The filters that match no event come first, because the general case below would reject them,
	// or take them for a part of a script that runs for all events. A list with several kinds gets
	// the error of the first kind here.
	if found && !isScript(filters) && slices.ContainsFunc(strings.Split(filters, ","), isReleaseFilter) {
		return parseRelease(filters, script)
	}
	if found && !isScript(filters) && slices.ContainsFunc(strings.Split(filters, ","), isValueFilter) {
		return parseValue(filters, script)
	}
	if found && firstSigned(filters) != "" {
		return parseSigned(filters, script)
	}
	if !found || (!isFilterList(filters) && isScript(filters)) {
		filters, script = "", text
	}
	if filters == "" {
		filters = "*"
	}
	h := Handler{Script: script, entries: make([]entry, 0, strings.Count(filters, ",")+1)}
	var errs []error
	for element := range strings.SplitSeq(filters, ",") {
		if f, ok := parseFilter(element); ok {
			h.entries = append(h.entries, entry{text: element, filter: f})
			continue
		}
		//lint:ignore ST1005 scripts match on this text
		errs = append(errs, fmt.Errorf("Invalid event script: Event '%s' invoking '%s'", element, script))
		if len(errs) == badFiltersMax {
			break
		}
	}
	if err := errors.Join(errs...); err != nil {
		return Handler{}, err
	}
	return h, nil
}

// parseFilter parses an element of a list.
func parseFilter(element string) (eventbus.Filter, bool) {
	if element == "" {
		return eventbus.Filter{}, false
	}
	f, err := eventbus.ParseFilter(element)
	return f, err == nil
}

// isFilterList reports whether every element of text is a filter.
func isFilterList(text string) bool {
	for element := range strings.SplitSeq(text, ",") {
		if _, ok := parseFilter(element); !ok {
			return text == ""
		}
	}
	return true
}

// isScript reports whether text is part of a script and not a mistyped list of filters. This is the
// case if it is the name of a variable, or contains characters that filters do not have and no part
// that looks like a filter.
func isScript(text string) bool {
	if isVariable(text) {
		return true
	}
	foreign := false
	for element := range strings.SplitSeq(text, ",") {
		kind, _, _ := strings.Cut(element, ":")
		if looksLikeKind(kind) {
			return false
		}
		foreign = foreign || strings.ContainsFunc(kind, func(r rune) bool { return r != '-' && (r < 'a' || r > 'z') })
	}
	return foreign
}

// isVariable reports whether text is the name of a variable in upper case.
func isVariable(text string) bool {
	for i, r := range text {
		letter := r == '_' || ('A' <= r && r <= 'Z')
		if !letter && (i == 0 || r < '0' || r > '9') {
			return false
		}
	}
	return text != ""
}

// looksLikeKind reports whether text is the kind of an event, except for upper case and other
// characters.
func looksLikeKind(text string) bool {
	letters := strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' {
			return r
		}
		return -1
	}, strings.ToLower(text))
	if letters == "user" || letters == "query" {
		return true
	}
	return slices.ContainsFunc([]string{"memberjoin", "memberleave", "memberfailed", "memberupdate", "memberreap"},
		func(kind string) bool { return strings.HasPrefix(letters, kind) })
}

// matches returns how many filters of the handler match e.
func (h Handler) matches(e eventbus.Event) int {
	n := 0
	for _, entry := range h.entries {
		if !entry.signed && entry.filter.Match(e) {
			n++
		}
	}
	return n
}

// has reports whether the handler has a filter with this text.
func (h Handler) has(filter string) bool {
	return slices.ContainsFunc(h.entries, func(e entry) bool { return e.text == filter })
}

// filters returns the filters as configured.
func (h Handler) filters() string {
	texts := make([]string, len(h.entries))
	for i, entry := range h.entries {
		texts[i] = entry.text
	}
	return strings.Join(texts, ",")
}

// same reports whether two handlers have the same specification.
func (h Handler) same(other Handler) bool {
	return h.Script == other.Script &&
		slices.EqualFunc(h.entries, other.entries, func(a, b entry) bool { return a.text == b.text })
}

// list returns scripts by "KIND:NAME", the form of "serf info". NAME can be empty. If several
// handlers have the same filter, the last one has this key, as in HashiCorp Serf. Those before it
// have "KIND:NAME#1", "KIND:NAME#2" and so on.
func list(handlers []Handler) map[string]string {
	scripts := make(map[string][]string)
	all := make(map[string]string)
	for _, h := range handlers {
		for _, entry := range h.entries {
			key := entry.text
			if !strings.Contains(key, ":") {
				key += ":"
			}
			scripts[key] = append(scripts[key], h.Script)
			all[key] = h.Script
		}
	}
	for key, scripts := range scripts { //order-free: keys that are in use are skipped
		n := 0
		for _, script := range scripts[:len(scripts)-1] {
			n++
			for all[fmt.Sprintf("%s#%d", key, n)] != "" {
				n++
			}
			all[fmt.Sprintf("%s#%d", key, n)] = script
		}
	}
	return all
}
