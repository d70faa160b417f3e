// Package idledrain finds tags drain_NAME that have no effect, because the service has no check.
package idledrain

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"serf/agent/journal"
)

// Warnings returns a warning for each such tag. checked has the names of the checks. On a member
// without checks, a tag that names no service is ignored: it may have another meaning there.
func Warnings(tags map[string]string, checked []string) (warnings []string) {
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		name, isDrain := strings.CutPrefix(key, "drain_")
		_, isService := tags["port_"+name]
		if isDrain && !slices.Contains(checked, name) && (isService || len(checked) > 0) {
			warnings = append(warnings, fmt.Sprintf("the tag %s drains nothing, because there is no check %q; add the check, or delete the tag",
				journal.QuoteUnprintable(key), name))
		}
	}
	return warnings
}
