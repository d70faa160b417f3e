package control

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"serf/agent"
	"serf/sim/testutil"
)

func TestDoubtNamesALimitedNumberOfMembers(t *testing.T) {
	for want, missing := range map[string][]string{
		"":        nil,
		`a, "\n"`: {"a", "\n"},
		strings.Repeat("a, ", missingNamesMax) + "and 2 more": slices.Repeat([]string{"a"}, missingNamesMax+2),
	} {
		view := agent.RatedView{Quality: agent.ViewJoining, Missing: missing}
		if want != "" {
			want = "; missing: " + want
		}
		testutil.Want(t, "doubt", fmt.Sprint(Doubt(view, 0)), view.Doubt(0).Error()+want)
		view.Quality = agent.ViewJoined
		testutil.Require(t, Doubt(view, 0))
	}
}
