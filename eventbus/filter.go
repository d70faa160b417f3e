package eventbus

import (
	"fmt"
	"slices"
	"strings"
)

// Filter selects events by type and name. The zero Filter matches all events that members
// deliver. It is immutable.
type Filter struct {
	terms []term // an event must match one of them; empty matches all events
}

// term matches events of one type and, for user events and queries, optionally one name.
type term struct {
	typ  EventType
	name string // empty matches any name
}

// ParseFilter parses a comma-separated list of event types, without spaces: "member-join",
// "member-leave", "member-failed", "member-update", "member-reap", "user", "user:NAME", "query",
// "query:NAME" and "*". An empty text is the same as "*", and an empty NAME matches any name.
// ParseFilter returns an error for the first element that is not in this list.
func ParseFilter(text string) (Filter, error) {
	if text == "" {
		return Filter{}, nil
	}
	var f Filter
	all := false
	for element := range strings.SplitSeq(text, ",") {
		if element == "*" {
			all = true
			continue
		}
		t, ok := parseTerm(element)
		if !ok {
			return Filter{}, fmt.Errorf("eventbus: unknown event type in filter: %q", element)
		}
		f.terms = append(f.terms, t)
	}
	if all {
		return Filter{}, nil
	}
	return f, nil
}

func parseTerm(text string) (term, bool) {
	kind, name, colon := strings.Cut(text, ":")
	i := slices.Index(eventTypeNames[:eventTypes], kind)
	if i < 0 {
		return term{}, false
	}
	t := term{typ: EventType(i), name: name}
	return t, !colon || !t.typ.OfMember()
}

// FilterTypes returns a Filter that matches events of the given types, or all events if there are
// no types.
func FilterTypes(types ...EventType) Filter {
	f := Filter{terms: make([]term, 0, len(types))}
	for _, t := range types {
		f.terms = append(f.terms, term{typ: t})
	}
	return f
}

// Match reports whether f selects e.
func (f Filter) Match(e Event) bool {
	if len(f.terms) == 0 {
		// These are only records of local requests. A handler for "*" must not run for them.
		return e.Type != QuerySent && e.Type != RunSent && e.Type != ValueChanged
	}
	for i := range f.terms {
		if t := &f.terms[i]; t.typ == e.Type && (t.name == "" || t.name == e.Name) {
			return true
		}
	}
	return false
}
