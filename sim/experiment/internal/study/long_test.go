//go:build long

package study

import (
	"math"
	"testing"

	"serf/sim/testutil"
)

// The detection of refused connections must not cause additional false failures with any fault,
// except for restarts that take longer than the grace period.
func TestDetectionCausesNoFalseFailures(t *testing.T) {
	testutil.Long(t)
	compareFalseFailures(t, 15)
}

func TestDetectionCausesNoFalseFailuresInManyRuns(t *testing.T) { compareFalseFailures(t, 120) }

func compareFalseFailures(t *testing.T, runs int) {
	for i := range detectionCases {
		c := &detectionCases[i]
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			off, on := detected(t, c, false, runs), detected(t, c, true, runs)
			t.Logf("off %d, on %d of %d", off.Failed, on.Failed, on.Of)
			// Both numbers vary by about their square root. In mixed clusters, a member may miss a
			// refutation without any fault.
			if most := float64(off.Failed) + 3*math.Sqrt(float64(off.Failed)) + 1; !c.reported && float64(on.Failed) > most {
				t.Errorf("%d false failures instead of %d", on.Failed, off.Failed)
			}
		})
	}
}
