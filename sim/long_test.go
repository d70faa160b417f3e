//go:build long

package sim

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

// The tests in this file take minutes. "make sim-long" runs all of them, and "make sim" those that
// begin with testutil.Long.

func TestClusterCutForAnHourConverges(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	cut(t, Options{Seed: 31}, time.Hour, false)
}

func TestClusterCutForTwoDaysConverges(t *testing.T) {
	t.Parallel()
	cut(t, Options{Seed: 41}, 48*time.Hour, true)
}

func TestThousandRotationsDuringChurnLeaveOnePrimaryKey(t *testing.T) {
	t.Parallel()
	rotate(t, Options{Seed: 52, Direct: true}, 1000)
}

// With encryption, instead of Options.Direct.
func TestRotationsOfRealKeyrings(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	rotate(t, Options{Seed: 53}, 50)
}

func TestThreeThousandFakeMembersDoNotHideACrash(t *testing.T) {
	t.Parallel()
	compareDetection(t, 3000, 5)
}
