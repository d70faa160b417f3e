package advice

import (
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestOnlyARollbackMarksAVersion(t *testing.T) {
	// The releases are in the order of time, and * marks those that a rollback has replaced.
	for _, releases := range []string{
		"v1", "v1 v2 v3", "v1 v2 v3* v2", "v1 v2 v3* v1", "v1 v2 v3* v2* v1", "v1 v2* v1 v2 v3", "v1 v2* v1 v2* v1",
		"v1 v2* v1 v3 v2", // the second try of v2 is an ordinary release
	} {
		want := strings.Fields(releases)
		slices.Reverse(want)
		history := historyOf(strings.Fields(strings.ReplaceAll(strings.Join(want, " "), "*", ""))...)
		for i, entry := range want {
			testutil.Want(t, entry+" in "+releases, WasRolledBack(history, i), strings.HasSuffix(entry, "*"))
		}
	}
}
