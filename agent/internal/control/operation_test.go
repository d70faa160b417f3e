package control

import (
	"errors"
	"fmt"
	"testing"

	"serf/agent"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

func TestWrappedErrorsAreClassified(t *testing.T) {
	for err, want := range map[error]Outcome{
		new(eventbus.SizeError): TooLarge, membership.ErrTagsTooLong: TooLarge, agent.ErrReservedTag: Invalid,
		agent.ErrClosed: Leaving, errors.New("disk full"): Busy,
	} {
		testutil.Want(t, err.Error(), Classify(fmt.Errorf("request: %w", err)), want)
	}
	testutil.Want(t, "no error", Classify(nil), Succeeded)
}
