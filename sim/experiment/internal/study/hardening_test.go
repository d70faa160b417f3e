package study

import (
	"context"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"serf/sim/experiment/internal/report"

	"serf/membership"
	"serf/sim"
	"serf/sim/testutil"
)

// A small version of the study. A few pairs are enough to detect a clear slowdown of 5 %.
func TestHardeningRulesCauseNoDelay(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	r := runStudy(t, hardeningStudy, Setup{Seed: 1, Nodes: []int{5}, Runs: 2, Workers: 2})
	if want := len(hardenings) + 1; len(r.Tables) != want {
		t.Errorf("%d tables, want %d: one for each rule with a switch, and one for the others", len(r.Tables), want)
	}
	compared := 0
	for _, f := range r.Figures {
		switch {
		case strings.HasSuffix(f.Name, "ratio"):
			compared++
			if f.Low > 1.05 {
				t.Errorf("%s: %.3f (%.3f to %.3f), want no slowdown", f.Name, f.Value, f.Low, f.High)
			}
		case strings.HasPrefix(f.Name, "times that it acted"):
			if f.Value != 0 {
				t.Errorf("%s: %v in clusters without attacks", f.Name, f.Value)
			}
		}
	}
	if compared == 0 {
		t.Error("no rule had an effect, so nothing is compared")
	}
	for _, rule := range []string{"padding is refused", "events wait for the first push/pull"} {
		if share := report.Find(r, rule).Value; share != 1 {
			t.Errorf("%s: %v of the runs are identical without this rule, want all", rule, share)
		}
	}
}

func TestSlowHardeningRuleIsDetected(t *testing.T) {
	slow := []hardening{{name: "agents have longer to restart", off: func(o *sim.Options) { o.Cluster.Swim.RestartGrace = 2 * time.Second }}}
	c := &hardeningCell{condition: hardeningCondition{5, hardeningFaults[1]}}
	if err := c.compare(context.Background(), 1, 30, slow); err != nil {
		t.Fatal(err)
	}
	for i, at := range hardeningTimes[:2] {
		found := c.Rules[0].Times[i].ratio(at.of, rand.New(rand.NewPCG(1, 1)))
		if found.verdict() != "SLOWER" {
			t.Errorf("%s: %v, %s; want SLOWER", at.name, &found, found.verdict())
		}
	}
	if c.Rules[0].Unequal != 30 {
		t.Errorf("%d of 30 runs differ, want all", c.Rules[0].Unequal)
	}
}

func TestConditionsWithoutRunsAreNotMeasured(t *testing.T) {
	var p hardeningPairs
	p.add(&hardeningRun{}, &hardeningRun{}, false)
	cells := []*hardeningCell{{Rules: []hardeningPairs{p}, Runs: 1, Done: true}, {}}
	var r report.Report
	hardeningFigures(&r, cells, 0, &hardenings[0], rand.New(rand.NewPCG(1, 1)))
	want := [][]string{{"1 of 2 conditions", "", "", "", "", "not measured"}, {"all others", "3 timings, identical in all runs", "", "", "1", "not slower"}}
	if got := r.Tables[0].Rows; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A rule that rarely has an effect must not count as one without effect.
func TestComparisonEndsAfterEnoughIdenticalRuns(t *testing.T) {
	var p hardeningPairs
	equal, other := hardeningRun{hash: "a"}, hardeningRun{hash: "b"}
	for range hardeningEqual - 1 {
		p.add(&equal, &equal, false)
	}
	if p.idle() {
		t.Errorf("the comparison ended after %d pairs", hardeningEqual-1)
	}
	p.add(&equal, &other, false)
	for range hardeningEqual {
		p.add(&equal, &equal, false)
	}
	if p.idle() {
		t.Error("the comparison ended although a pair differed")
	}
}

func TestEffectsOfWatchedRulesCountOnce(t *testing.T) {
	rules := watchedRules
	defer func() { watchedRules = rules }()
	watchedRules = []watched{{effects: func(*membership.Stats) uint64 { return 1 }}}
	r, err := (&hardeningCondition{nodes: 5}).run(t.Context(), 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if r.effects[0] != 5 {
		t.Errorf("%d effects, want one for each of 5 members", r.effects[0])
	}
}
