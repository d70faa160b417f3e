package swim

import (
	"testing"
	"time"

	"serf/swim/internal/timer"
)

func TestTimerNames(t *testing.T) {
	want(t, "first keyed timer", TimerProxied, timer.Singles)
	for k := range TimerSuspicion + 2 {
		if name := k.String(); name == "unknown" != (k > TimerSuspicion) {
			t.Errorf("timer %d: got name %q", k, name)
		}
	}
}

func TestClockBaseMatchesSub(t *testing.T) {
	clock := time.Now()
	for _, start := range []time.Time{clock, clock.Round(0), time.Unix(0, 5), {}} {
		e := NewClockBase(start)
		for _, now := range []time.Time{start, start.Add(-time.Hour), start.Add(90 * 24 * time.Hour), start.Round(0).Add(7)} {
			want(t, "nanoseconds", time.Duration(e.Since(now)), now.Sub(start))
		}
		want(t, "time", e.At(int64(time.Minute)), start.Add(time.Minute))
	}
}
