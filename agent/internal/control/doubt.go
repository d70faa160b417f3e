package control

import (
	"fmt"

	"serf/agent"
	"serf/agent/journal"
)

// missingNamesMax is the number of missing members that a line of text names.
const missingNamesMax = 100

// MissingNames returns the names of the members that a view misses, as one printable line.
func MissingNames(view agent.RatedView) string {
	return journal.JoinFirst(view.Missing, missingNamesMax, journal.QuoteUnprintable, ", ", ", ")
}

// Doubt is like view.Doubt, for clients that may read the names of members.
func Doubt(view agent.RatedView, n int) error {
	doubt := view.Doubt(n)
	if doubt == nil || len(view.Missing) == 0 {
		return doubt
	}
	return fmt.Errorf("%w; missing: %s", doubt, MissingNames(view))
}
