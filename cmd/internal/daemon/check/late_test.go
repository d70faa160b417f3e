package check

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
	"serf/cmd/internal/run/release"
	"serf/sim/testutil"
)

// after returns an attempt that has its result after d.
func after(d time.Duration, result func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if !sleep(ctx, d) {
			return ctx.Err()
		}
		return result(ctx)
	}
}

func TestOnlyALatePassMeansBusy(t *testing.T) {
	for _, check := range []string{"http=tcp", "http=exec:true"} {
		for name, c := range map[string]struct {
			result func(context.Context) error
			want   attempt.Kind
		}{
			"late pass":  {after(20*time.Second, pass), attempt.Slow},
			"late error": {after(5*time.Second, fail), attempt.Hung},
			"hang":       {hang, attempt.Hung},
		} {
			withFixture(t, pass, func(f *fixture) {
				f.monitor.Set(mustParse(t, check), DefaultInterval)
				f.monitor.Announce("http", release.Announcement{Version: "v1", Watched: true})
				f.Pass(DefaultInterval)
				f.setResult(c.result)
				f.Pass(45 * time.Second)
				testutil.Want(t, check+", "+name, f.monitor.Statuses()[0].Failure, c.want)
			})
		}
	}
}

// behindRedirect returns an attempt that is redirected to a page with the given result.
func behindRedirect(page func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		err := page(ctx)
		if hasExpired(ctx) {
			return rejected{errTimeout}
		}
		return err
	}
}

func TestPageThatHasAlwaysBeenSlowFailsOnlyIfItHangs(t *testing.T) {
	slow := behindRedirect(after(DefaultInterval+time.Second/2, pass))
	withFixture(t, pass, func(f *fixture) {
		f.setResult(slow)
		f.monitor.Set(mustParse(t, "http=/"), DefaultInterval)
		f.Pass(2 * attempt.BusyMax)
		f.want("up", "port_http=80")
		f.setResult(behindRedirect(hang))
		f.Pass(attempt.BusyMax + 6*DefaultInterval)
		f.want("down: no result", "down_http=80")
	})
}

func TestProgramNeverRunsTwiceAndOutlastsItsLimitOnlyForARelease(t *testing.T) {
	var running atomic.Int64
	stuck := func(ctx context.Context) error {
		testutil.Want(t, "programs", running.Add(1), 1)
		defer running.Add(-1)
		return hang(ctx)
	}
	withFixture(t, pass, func(f *fixture) {
		f.monitor.Set(mustParse(t, "http=exec:true"), DefaultInterval)
		f.monitor.Announce("http", release.Announcement{Version: "v1"})
		f.attempt(pass, stuck, stuck, stuck, stuck, stuck, pass, pass, pass)
		testutil.Want(t, "up", f.monitor.Statuses()[0].Up, true)
		f.monitor.Announce("http", release.Announcement{Version: "v1", Watched: true})
		f.setResult(stuck)
		f.Pass(time.Minute)
	})
}
