package experiment

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"serf/sim/experiment/internal/report"

	"serf/sim/testutil"
)

// The plan for 400 members, scaled from 100 simulated ones, matches a simulation of 400.
func TestPlanMatchesASimulationOfFullSize(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	p := Params{Nodes: 400, Seed: 3, For: 3 * time.Minute, Profile: "lan", Loss: 0.01, Latency: time.Millisecond, Formed: true}
	plan := runScenario(t, Plan, p)
	event, idle := runScenario(t, runEvent, p), runScenario(t, runIdle, p)
	p.For = 20 * time.Minute // 20 crashes
	crash := runScenario(t, runCrash, p)
	for _, c := range []struct {
		planned, found Figure
		within         float64
	}{
		{report.Find(plan, "half of the members"), report.Find(event, "half of the members"), 0.1},
		{report.Find(plan, "99 %"), report.Find(event, "99 %"), 0.15},
		{report.Find(plan, "in packets"), report.Find(idle, "in packets"), 0.02},
		// About 12 push/pulls.
		{report.Find(plan, "in streams"), report.Find(idle, "in streams"), 0.5},
	} {
		if off := c.planned.Value/c.found.Value - 1; !(math.Abs(off) <= c.within) {
			t.Errorf("%s: %v planned, %v simulated", c.planned.Name, c.planned.Value, c.found.Value)
		}
	}
	// The sides reconnect within a second, and gossip takes the rest. The plan has only a few cuts.
	if f := report.Find(plan, "end of a cut"); !(f.Low <= 2 && f.High >= 1 && f.Value <= 3) {
		t.Errorf("%s: %v s, from %v to %v, want about 1.5 s", f.Name, f.Value, f.Low, f.High)
	}
	// The plan has only three crashes, so their confidence interval counts.
	for _, key := range []string{"first_report", "last_report"} {
		planned, found := figureByKey(plan, key), figureByKey(crash, key)
		if d, most := report.Difference(&found, &planned), 0.1*found.Value; !(d.Low <= most && d.High >= -most) {
			t.Errorf("%s: %v planned, %v simulated; the difference is %v to %v", key, planned.Value, found.Value, d.Low, d.High)
		}
	}
	for _, d := range plan.Distributions {
		if !strings.HasSuffix(d.Name, ", 100 members") {
			t.Errorf("%q does not name the simulated cluster size", d.Name)
		}
	}
}

func TestPlanHasEnoughCrashesWithSlowProfile(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	p := Params{Nodes: 5000, Seed: 1, Profile: "wan", Latency: time.Millisecond, Formed: true}
	p.For = PlanFor(p)
	if f := report.Find(runScenario(t, Plan, p), "nine crashes in ten"); !f.Measured() {
		t.Errorf("%v is too short for a 90th percentile", p.For)
	}
}

// runScenario runs a scenario or a plan.
func runScenario(t *testing.T, run func(context.Context, Params) (*Report, error), p Params) *Report {
	t.Helper()
	r, err := run(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// docs/internals/protocol.md states that 31 of 32 are skipped.
func TestShareOfEqualPushPullsIsMeasured(t *testing.T) {
	if share, err := equalPushPullShare(); err != nil || math.Abs(32*share-1) > 0.15 {
		t.Errorf("one push/pull in %v takes place (%v), want one in 32", 1/share, err)
	}
}

func TestPlanMatchesTrafficInStreams(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	p := Params{Nodes: 500, Seed: 1, For: 6 * time.Minute, Profile: "lan", Latency: time.Millisecond, Formed: true}
	planned := figureByKey(runScenario(t, Plan, p), "stream_bytes").Value
	p.For = 20 * time.Minute // about 120 push/pulls
	if found := figureByKey(runScenario(t, runIdle, p), "stream_bytes").Value; !(math.Abs(planned/found-1) <= 0.25) {
		t.Errorf("%v B/s planned, %v simulated", planned, found)
	}
}

func TestIntervalIncludesUnknownGrowth(t *testing.T) {
	if f := grown(Figure{Value: 10, Low: 9, High: 11}, 4); f != (Figure{Value: 12, Low: 9, High: 15}) {
		t.Errorf("%+v", f)
	}
}
