package control

import (
	"fmt"
	"strings"

	"serf/agent"
	"serf/agent/journal"
)

// missingNamesMax is the number of missing members that a line of text names.
const missingNamesMax = 100

// MissingNames returns the names of the members that a view misses, as one printable line.
func MissingNames(view agent.RatedView) string {
	var names []string
	for _, name := range view.Missing[:min(len(view.Missing), missingNamesMax)] {
		names = append(names, journal.QuoteUnprintable(name))
	}
	if more := len(view.Missing) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// Doubt is like view.Doubt, for clients that may read the names of members.
func Doubt(view agent.RatedView, n int) error {
	doubt := view.Doubt(n)
	if doubt == nil || len(view.Missing) == 0 {
		return doubt
	}
	return fmt.Errorf("%w; missing: %s", doubt, MissingNames(view))
}
