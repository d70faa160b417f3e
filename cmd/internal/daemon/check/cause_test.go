package check

import (
	"context"
	"errors"
	"testing"

	"serf/sim/testutil"
)

func TestNewReasonIsLoggedWhenItLasts(t *testing.T) {
	with := func(reason string) func(context.Context) error {
		return func(context.Context) error { return errors.New(reason) }
	}
	refused, rejected := with("connection refused"), with("status 400")
	withFixture(t, refused, func(f *fixture) {
		want := func(log string) {
			t.Helper()
			testutil.Want(t, "log", takeLog(f.monitor), log)
		}
		want("WARN is down: connection refused")
		f.attempt(rejected, refused, rejected, rejected, pass, rejected, refused, refused, refused)
		want("")
		f.attempt(rejected, rejected, rejected, rejected, rejected)
		want("WARN is down: status 400")
		f.attempt(fail, fail, fail)
		want("WARN is down: status 503")
		f.attempt(with("port 41 reset"), with("port 42 reset"), with("port 43 reset"))
		want("WARN is down: port 43 reset")
		f.attempt(with("port 44 reset"), with("port 44 reset"), with("port 44 reset"))
		want("")
	})
}
