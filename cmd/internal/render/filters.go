package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"serf/cmd/internal/render/serverlist"
	"serf/cmd/internal/run/wire"
)

// spacedAlternative matches a whole list of words such as (prod| canary). In other expressions,
// such as (.* |)web, a space can be intended.
var spacedAlternative = lazyRegexp(`^\(?[\w .|-]*( \||\| )[\w .|-]*\)?$`)

// warnOfStraySpaces logs each filter in which a space is probably not meant as a part of a value.
func warnOfStraySpaces(tags map[string]string, log *reporter) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if spacedAlternative().MatchString(tags[key]) {
			log.printf(levelWarn, "-tag %q has a space next to |, and the space counts as part of the value; remove it", key+"="+tags[key])
		}
	}
}

// unmatchedFilter describes a -tag that matches no member, or returns "". The advice to allow an
// empty list would otherwise hide a mistake such as evn=prod.
func unmatchedFilter(tags map[string]string, members []serverlist.Member) string {
	if len(members) == 0 || slices.ContainsFunc(members, func(m serverlist.Member) bool { return !m.Excluded }) {
		return ""
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		matches, err := wire.CompileFilter(tags[key])
		switch {
		case err != nil || slices.ContainsFunc(members, func(m serverlist.Member) bool { return matches(m.Tags[key]) }):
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
