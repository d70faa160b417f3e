package runlink

import (
	"testing"

	"serf/sim/testutil"
)

func TestFirstStatementOnTheRightToDrainStays(t *testing.T) {
	for _, first := range []bool{false, true} {
		testutil.Want(t, "may drain", MayDrain(WithDrainRight(WithDrainRight(t.Context(), first), !first)), first)
	}
}
