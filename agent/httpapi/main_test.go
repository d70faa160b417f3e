//go:build real

package httpapi_test

import (
	"os"
	"testing"

	"serf/sim/real/process"
)

// Chromium would use the user's desktop and proxy, and write to the home directory.
func TestMain(m *testing.M) {
	process.ClearEnvironment()
	os.Exit(process.WithEmptyHome(m.Run)())
}
