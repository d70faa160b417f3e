//go:build real

package recipes

import (
	"strings"
	"testing"

	"serf/sim/real/process"
)

// Package testing starts parallel tests in any order, so turns limits them instead.
func TestMain(m *testing.M) {
	process.Suite{Parallel: 100, Isolated: true}.Main(process.WithEmptyHome(m.Run))
}

// turns has an element for each test of TestRecipes that is running, except the slowest ones.
// More tests would overload two cores, so that checks and probes could time out.
var turns = make(chan struct{}, 3)

// awaitTurn makes the test of a recipe parallel, and waits until it may start. The tests of missed
// drains, of the application server and of scaling take minutes. They start immediately, because
// they would otherwise end long after the others.
func awaitTurn(t *testing.T, heading string) {
	t.Parallel()
	if strings.HasSuffix(heading, "misses drains") || heading == applicationRecipe || heading == scalingRecipe {
		return
	}
	turns <- struct{}{}
	t.Cleanup(func() { <-turns })
}
