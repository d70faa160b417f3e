package check

import (
	"fmt"
	"slices"

	"serf/agent/journal"
	"serf/agent/shared/servicetag"
)

// IdleDrainWarnings returns a warning for each tag drain_NAME that has no effect, because the
// service has no check. checked has the names of the checks. On a member without checks, a tag that
// names no service is ignored: it may have another meaning there.
func IdleDrainWarnings(tags map[string]string, checked []string) (warnings []string) {
	for _, name := range servicetag.Tags(tags).Drains() {
		isMeantAsDrain := servicetag.Tags(tags).Service(name).HasIdleDrain() || len(checked) > 0
		if isMeantAsDrain && !slices.Contains(checked, name) {
			warnings = append(warnings, fmt.Sprintf("the tag %s does not drain anything, because there is no check %q; add the check, or delete the tag",
				journal.QuoteUnprintable(servicetag.Name(name).DrainKey()), name))
		}
	}
	return warnings
}
