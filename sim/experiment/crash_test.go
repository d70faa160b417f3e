package experiment

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"serf/sim/testutil"
)

// The test simulates 450 crashes. With these seeds, a member once missed both the suspect and the
// dead message when each was gossiped only four times. It marked the crashed member failed 7 s
// after the others.
func TestFiveMembersReportCrashesTogether(t *testing.T) {
	testutil.Slow(t)
	for _, seed := range []uint64{29, 36, 40} {
		p := Params{Nodes: 5, Seed: seed, For: 150 * time.Minute, Profile: "lan", Latency: time.Millisecond}
		r, err := runCrash(context.Background(), p)
		if err != nil {
			t.Fatal(err)
		}
		first, last := r.Distributions[0], r.Distributions[1]
		if a, b := slices.Max(first.Values), slices.Max(last.Values); b > a+0.5 || last.Count != last.Of || last.Of < 150 {
			t.Errorf("seed %d: all members reported %d of %d crashes; the slowest took %.1f s until the first report, and %.1f s until the last", seed, last.Count, last.Of, a, b)
		}
	}
}

func TestHandlersRunAfterCoalescing(t *testing.T) {
	for name, run := range map[string]func(context.Context, Params) (*Report, error){"crash": runCrash, "power-off": runPowerOff, "plan": Plan} {
		for set, want := range map[string]float64{"": 1, "coalesce_period=0s": 0, "coalesce_period=3m,quiescent_period=70s": 70} {
			p := Params{Nodes: 4, Seed: 1, For: time.Minute, Profile: "lan", Latency: time.Millisecond, Formed: true}
			p.Settings, _ = ParseSettings(set)
			r := runScenario(t, run, p)
			if got := figureByKey(r, "first_handler").Value - figureByKey(r, "first_report").Value; !(math.Abs(got-want) < 0.01) {
				t.Errorf("%s with %q: the first handler runs %v s after the first report, want %v s", name, set, got, want)
			}
		}
	}
}
