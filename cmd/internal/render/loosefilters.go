package render

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/cmd/internal/render/serverlist"
)

// looseFilter is a -tag that may select more members than the user has named: env=prod|canary also
// matches prod-test. The match stays, because a stricter one could empty a working list.
type looseFilter struct {
	key, expr string
	whole     *regexp.Regexp // matches only whole values
}

// spacedAlternative matches a whole list of words such as (prod| canary). In other expressions,
// such as (.* |)web, a space can be intended.
var spacedAlternative = lazyRegexp(`^\(?[\w .|-]*( \||\| )[\w .|-]*\)?$`)

// findLooseFilters returns the filters with alternatives, and logs those that match everything or
// have a stray space.
func findLooseFilters(tags map[string]string, log *reporter) (loose []looseFilter) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		expr := tags[key]
		if re, err := rpc.CompileFilter(expr); err == nil && strings.HasPrefix(expr, "*") && re.MatchString("") {
			log.printf(levelWarn, "-tag %q selects every member, even those without that tag; in a regular expression, write .* for any text, or .+ for any value",
				key+"="+expr)
		}
		if spacedAlternative().MatchString(expr) {
			log.printf(levelWarn, "-tag %q has a space next to |, and the space counts as part of the value; remove it", key+"="+expr)
		}
		if whole, err := rpc.CompileFilter("(?:" + expr + ")"); err == nil && strings.Contains(expr, "|") {
			loose = append(loose, looseFilter{key, expr, whole})
		}
	}
	return loose
}

// reportLooseFilters logs the hint of "serf members" for each filter that selects a member by a
// part of its value. It returns the other filters, because such a member may join later.
func reportLooseFilters(loose []looseFilter, v serverlist.View, log *reporter) (rest []looseFilter) {
	for _, f := range loose {
		i := slices.IndexFunc(v.Members, func(m serverlist.Member) bool { return !m.Excluded && !f.whole.MatchString(m.Tags[f.key]) })
		if i < 0 {
			rest = append(rest, f)
			continue
		}
		log.printf(levelWarn, "-tag %q: write (%s) to match whole values, as serf run does; %[2]s matches only part of the value on %s",
			f.key, journal.QuoteUnprintable(f.expr), journal.QuoteUnprintable(v.Members[i].Name))
	}
	return rest
}

// unmatchedFilter describes a -tag that matches no member, or returns "". The advice to allow an
// empty list would otherwise hide a mistake such as evn=prod.
func unmatchedFilter(tags map[string]string, members []serverlist.Member) string {
	if len(members) == 0 || slices.ContainsFunc(members, func(m serverlist.Member) bool { return !m.Excluded }) {
		return ""
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		re, err := rpc.CompileFilter(tags[key])
		switch {
		case err != nil || slices.ContainsFunc(members, func(m serverlist.Member) bool { return re.MatchString(m.Tags[key]) }):
			continue
		case !slices.ContainsFunc(members, func(m serverlist.Member) bool { return m.Tags[key] != "" }):
			return fmt.Sprintf("no member has the tag %q", key)
		case strings.Contains(tags[key], ","):
			return fmt.Sprintf("no member matches %q; write (A|B) for several values, and repeat -tag for several tags", key+"="+tags[key])
		}
		return fmt.Sprintf("no member matches %q", key+"="+tags[key])
	}
	return ""
}
