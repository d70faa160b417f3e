//go:build real

package interop

import (
	"strings"
	"testing"

	"serf/sim/real/process"
)

// Agents that share the process of a test keep all processors, so only the real program shows this.
func TestAgentStartsWithOneProcessor(t *testing.T) {
	t.Parallel()
	a := process.OnLoopback(t, process.Ours, "a")
	a.Wrapper = []string{"env", "-u", "GOMAXPROCS"}
	a.MustStart(t)
	if info := a.MustRun(t, "info"); !strings.Contains(info, "max_procs = 1\n") {
		t.Errorf("got %s, want max_procs = 1", info)
	}
}
