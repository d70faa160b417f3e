//go:build real

package doctor

import (
	"fmt"
	"strings"
	"testing"

	"serf/sim/real/process"
)

func TestPruneOfARunningMemberCanBeRepeated(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	m := w.start(2)
	if r := m[0].Run(w, "force-leave", "-prune", "n2"); r.Status != 0 || r.Stdout+r.Stderr != "" {
		t.Fatalf("got %+v", r)
	}
	w.AwaitAgreement()
	m[1].Kill()
	m[0].MustRun(w, "force-leave", "-prune", "n2")
	process.Eventually(w, "n2 is removed", func() error {
		if out := m[0].MustRun(w, "members"); strings.Contains(out, "n2") {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
}
