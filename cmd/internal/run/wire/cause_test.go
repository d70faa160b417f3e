package wire_test

import (
	"testing"

	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestUnsetCausesAreNotSent(t *testing.T) {
	got, err := wire.Decode[struct{ Cause map[string]bool }](wire.Encode(wire.Restarted(wire.Unknown)))
	testutil.Require(t, err)
	testutil.WantEqual(t, "the cause", got.Cause, map[string]bool{"AgentRestarted": true})
}
