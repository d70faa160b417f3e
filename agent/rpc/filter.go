package rpc

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"serf/agent/internal/control"
	"serf/eventbus"
)

// filter is a compiled filterRequest. A member must meet all of its conditions.
type filter []condition

// condition is an expression for one property of a member.
type condition struct {
	of func(*eventbus.Member) string
	re *regexp.Regexp
	// isLiteral reports that re matches only text, as for most names and tags. A comparison takes
	// a fraction of the time of re.
	isLiteral bool
	text      string
}

const (
	// filterCostMax limits the total cost of the expressions of a filter, as
	// eventbus.CompilePattern computes it. Several hundred names fit.
	filterCostMax = 1 << 15
	// filterTimeMax limits the time to match all members. Several hundred names take 20 ms with a
	// full table, but expressions of the same length can take an hour, and their time cannot be
	// predicted.
	filterTimeMax = time.Second
)

// newFilter compiles q. It returns the error of the first invalid expression: tags, sorted by key,
// then status, then name.
func newFilter(q filterRequest) (f filter, err error) {
	left := filterCostMax
	add := func(expr string, of func(*eventbus.Member) string) {
		if err == nil {
			re, cost, invalid := compileFilter(expr, left)
			// In an expression, the replacement character also matches invalid UTF-8.
			isLiteral := regexp.QuoteMeta(expr) == expr && !strings.ContainsRune(expr, utf8.RuneError)
			f, left, err = append(f, condition{of, re, isLiteral, expr}), left-cost, invalid
		}
	}
	for _, key := range slices.Sorted(maps.Keys(q.Tags)) {
		add(q.Tags[key], func(m *eventbus.Member) string { return m.Tags[key] })
	}
	if q.Status != "" {
		add(q.Status, func(m *eventbus.Member) string { return m.Status.String() })
	}
	if q.Name != "" {
		add(q.Name, func(m *eventbus.Member) string { return m.Name })
	}
	return f, err
}

// CompileFilter compiles an expression as the agent does for [Client.MembersFiltered]. Like
// HashiCorp Serf, it puts ^ before the expression and $ after it, without a group: web|db matches
// values that begin with web or end in db.
func CompileFilter(expr string) (*regexp.Regexp, error) {
	re, _, err := compileFilter(expr, filterCostMax)
	return re, err
}

func compileFilter(expr string, costMax int) (re *regexp.Regexp, cost int, err error) {
	if strings.Contains(expr, `\Q`) {
		// A literal text without \E would include the $. Elsewhere \E is invalid.
		if re, cost, err = eventbus.CompilePattern("^"+expr+`\E$`, costMax); err == nil {
			return re, cost, nil
		}
	}
	if re, cost, err = eventbus.CompilePattern("^"+expr+"$", costMax); err == nil {
		return re, cost, nil
	}
	if _, _, plain := eventbus.CompilePattern(expr, costMax); plain != nil {
		err = plain // its text contains the original expression
	}
	return nil, 0, err
}

// pass returns the members that match. It fails if that takes more than filterTimeMax, as measured
// with now, or when ctx ends.
func (f filter) pass(ctx context.Context, members []*eventbus.Member, now func() time.Time) (passed []*eventbus.Member, err error) {
	began := now()
	canBeSlow := slices.ContainsFunc(f, func(c condition) bool { return !c.isLiteral })
	for i, m := range members {
		if f.match(m) {
			passed = append(passed, m)
		}
		if !canBeSlow {
			continue // reading the clock would take most of the time
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if now().Sub(began) > filterTimeMax && i < len(members)-1 {
			return nil, fmt.Errorf("%w than %v after %d of %d members", control.ErrSlowFilter, filterTimeMax, i+1, len(members))
		}
	}
	return passed, nil
}

// match reports whether m matches. A missing tag counts as empty.
func (f filter) match(m *eventbus.Member) bool {
	for i := range f {
		if !f[i].match(m) {
			return false
		}
	}
	return true
}

func (c *condition) match(m *eventbus.Member) bool {
	if c.isLiteral {
		return c.of(m) == c.text
	}
	return c.re.MatchString(c.of(m))
}

// MatchMembers returns the members that match the regular expressions name, status and tags, as in
// "serf members". An empty name or status matches everything.
func MatchMembers(ctx context.Context, members []*eventbus.Member, name, status string, tags map[string]string) ([]*eventbus.Member, error) {
	f, err := newFilter(filterRequest{Name: name, Status: status, Tags: tags})
	if err != nil {
		return nil, err
	}
	return f.pass(ctx, members, time.Now)
}
