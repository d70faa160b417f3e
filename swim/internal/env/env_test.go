package env

import (
	"testing"
	"time"

	"serf/swim/internal/table"
)

func TestClockBaseMatchesSub(t *testing.T) {
	clock := time.Now()
	for _, start := range []time.Time{clock, clock.Round(0), time.Unix(0, 5), {}} {
		e := NewClockBase(start)
		for _, now := range []time.Time{start, start.Add(-time.Hour), start.Add(90 * 24 * time.Hour), start.Round(0).Add(7)} {
			if got, want := time.Duration(e.Since(now)), now.Sub(start); got != want {
				t.Errorf("nanoseconds: got %v, want %v", got, want)
			}
		}
		if got, want := e.At(int64(time.Minute)), start.Add(time.Minute); got != want {
			t.Errorf("time: got %v, want %v", got, want)
		}
	}
}

func TestTimeNeverRunsBackwards(t *testing.T) {
	var e Env
	start := time.Unix(100, 0)
	e.Init(&table.Info{Name: "a"}, start, nil)
	e.Advance(start.Add(time.Second))
	e.Advance(start)
	if e.Time(e.Now()) != start.Add(time.Second) {
		t.Errorf("the time went back to %v", e.Time(e.Now()))
	}
}
