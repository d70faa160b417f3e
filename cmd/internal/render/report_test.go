package render

import (
	"errors"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestEachNewCauseIsLogged(t *testing.T) {
	var log strings.Builder
	r := newReporter(printLines(&log), 0)
	for _, tt := range []struct {
		cause string
		lines int
	}{{"process 9: unknown directive", 1}, {"process 10: unknown directive", 1}, {"port in use", 2}} {
		r.set("reload", levelErr, errors.New(tt.cause))
		testutil.Want(t, tt.cause, strings.Count(log.String(), "\n"), tt.lines)
	}
}
