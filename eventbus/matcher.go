package eventbus

import (
	"fmt"
	"regexp"

	"serf/broadcast"
	"serf/swim/msgpack"
)

// Limits of the regular expressions in tag filters. Other members send them, and the event loop of
// the agent evaluates them.
const (
	// patternBytesMax is longer than any expression in a gossiped query.
	patternBytesMax = 1400
	// programMax is the maximum cost of an expression, as returned by CompilePattern.
	programMax = 16384
	// expressionsMax is the maximum number of cached expressions, and programsMax their total cost.
	expressionsMax = 256
	programsMax    = 65536
	// matchStepsMax limits the work for the filters of one query: to match the local member against
	// a received query, or all members against a query of the local member. One step is one
	// instruction of an expression for one byte of a tag value, which takes up to 3 ns.
	matchStepsMax = 1 << 22
	// compileSteps is the cost of compiling one instruction, and wideSteps that of a wide character
	// class; see wideMax.
	compileSteps = 32
	wideSteps    = 1 << 18
	// callSteps is the cost of matching an empty value.
	callSteps = 32
)

// matcher evaluates the filters of queries, and caches compiled regular expressions. The zero
// matcher is ready to use. It is not safe for concurrent use.
//
// Invariants: order has the keys of expressions, oldest first; cost is their total cost and at most
// programsMax.
type matcher struct {
	expressions map[string]*expression // by pattern
	order       broadcast.FIFO[string]
	cost        int
}

// match reports whether the member with the given name and tags matches all encoded filters. A
// regular expression may match any part of the value, and a missing tag has an empty value. No
// member matches a malformed filter. match returns a PatternError if an expression is invalid or
// too expensive.
func (m *matcher) match(filters [][]byte, name string, tags map[string]string) (bool, *PatternError) {
	steps := matchStepsMax
	for _, f := range filters {
		matched, err := false, (*PatternError)(nil)
		switch {
		case len(f) == 0:
			// A filter without a type is malformed, and matches no member.
		case f[0] == filterNodes:
			matched = matchNodes(f, func(node []byte) bool { return string(node) == name })
		case f[0] == filterTag:
			matched, err = m.matchTag(f, tags, &steps)
		}
		if !matched {
			return false, err
		}
	}
	return true, nil
}

// matchNodes reports whether a name in the filter matches. It decodes the whole list even after a
// match, because no member matches a malformed list.
func matchNodes(filter []byte, matches func(node []byte) bool) bool {
	d := decoder{msgpack.Message[MessageType]{Fields: msgpack.NewFields(filter[1:])}}
	n, found := d.list(), false
	for i := 0; i < n && d.Fault() == nil; i++ {
		if matches(d.Bytes()) {
			found = true
		}
	}
	return found && d.Fault() == nil
}

func (m *matcher) matchTag(filter []byte, tags map[string]string, steps *int) (bool, *PatternError) {
	var tag, pattern []byte
	d := open(filter, MessageType(filterTag), tagFilterFields)
	for d.More() {
		switch d.Name() {
		case "Tag":
			tag = d.Bytes()
		case "Expr":
			pattern = d.Bytes()
		}
	}
	if d.Fault() != nil {
		return false, nil
	}
	e, value := m.get(pattern), tags[string(tag)]
	if e.err != nil {
		return false, &PatternError{Pattern: string(pattern), Err: e.err}
	}
	// Any peer can send a pattern. A costly one must not stall the event loop, which would make the
	// member miss its acks.
	*steps -= e.compileSteps() + e.matchSteps(value)
	if *steps < 0 {
		err := fmt.Errorf("too expensive for a value of %d bytes", len(value))
		return false, &PatternError{Pattern: string(pattern), Err: err}
	}
	return e.re.MatchString(value), nil
}

// expression is a compiled regular expression. err is not nil if the pattern is invalid or too
// expensive.
type expression struct {
	re           *regexp.Regexp
	instructions int // at least 1
	cost         int // as returned by CompilePattern, at least 1
	wide         int // number of wide character classes; see wideMax
	err          error
}

func (e *expression) compileSteps() int { return e.cost*compileSteps + e.wide*wideSteps }

func (e *expression) matchSteps(value string) int { return callSteps + e.instructions*len(value) }

// get returns the compiled pattern from the cache, or compiles it.
func (m *matcher) get(pattern []byte) *expression {
	if e := m.expressions[string(pattern)]; e != nil {
		return e
	}
	if len(pattern) > patternBytesMax {
		return &expression{err: fmt.Errorf("too long (%d > %d bytes)", len(pattern), patternBytesMax)}
	}
	re, instructions, runes, err := compilePattern(string(pattern), programMax)
	e := &expression{re, instructions, instructions + runes, countWide(string(pattern)), err}
	if m.expressions == nil {
		m.expressions = make(map[string]*expression)
	}
	for m.order.Len() > 0 && (m.order.Len() >= expressionsMax || m.cost+e.cost > programsMax) {
		oldest, _ := m.order.Next()
		m.cost -= m.expressions[oldest].cost
		delete(m.expressions, oldest)
	}
	m.expressions[string(pattern)] = e
	m.order.Push(string(pattern))
	m.cost += e.cost
	return e
}

// tagSelection evaluates the tag filters of a query of the local member for all members. Most
// members share their tag values, so it matches each value only once.
type tagSelection struct {
	filters []tagFilter
	steps   int // remaining steps for all members
}

type tagFilter struct {
	tag        string
	expression *expression
	matched    map[string]bool // by tag value; at most one entry for each member
}

// selectTags returns the tagSelection for regular expressions by tag. tags are the sorted keys of
// patterns. It returns ErrPattern if an expression is invalid, or if all together are so expensive
// that other members would reject them.
//
// The sender then gets an error, instead of a query to which no member responds.
func (m *matcher) selectTags(patterns map[string]string, tags []string) (tagSelection, error) {
	s := tagSelection{steps: matchStepsMax}
	for _, tag := range tags {
		pattern := patterns[tag]
		e := m.get([]byte(pattern))
		if e.err != nil {
			return s, fmt.Errorf("eventbus: %w %q: %w", ErrPattern, pattern, e.err)
		}
		s.steps -= e.compileSteps()
		if s.steps < 0 {
			return s, fmt.Errorf("eventbus: %w %q: too expensive in combination with the other tag filters",
				ErrPattern, pattern)
		}
		s.filters = append(s.filters, tagFilter{tag, e, make(map[string]bool)})
	}
	s.steps = matchStepsMax
	return s, nil
}

// includes reports whether a member with the given tags matches all filters. When no steps remain,
// it returns true. The query then waits for these members until its timeout, and does not miss
// responses.
func (s *tagSelection) includes(tags map[string]string) bool {
	for i := range s.filters {
		f := &s.filters[i]
		value := tags[f.tag]
		matched, found := f.matched[value]
		if !found {
			s.steps -= f.expression.matchSteps(value)
			if s.steps < 0 {
				return true
			}
			matched = f.expression.re.MatchString(value)
			f.matched[value] = matched
		}
		if !matched {
			return false
		}
	}
	return true
}
