package study

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"
	"serf/sim/testutil"
)

// lifeguardOf returns a Lifeguard study with the given grid.
func lifeguardOf(f flavour, g lifeguardGrid) *Study {
	return &Study{Name: "lifeguard", RunsMax: 10, plan: func(s Setup) *work { return planLifeguard(s, f, g) }}
}

func TestLifeguardVariantsRankAsInThePaper(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	g := lifeguardGrid{nodes: 24, runs: 2, blocked: []int{6}, blocks: milliseconds(10800), gaps: milliseconds(4)}
	r, err := lifeguardOf(flavourPaper, g).Run(context.Background(), Setup{Seed: 1, Workers: 2})
	if err != nil {
		t.Fatal(err)
	}
	lifeguard, suspicion, probe := report.Find(r, "false positives, Lifeguard").Value, report.Find(r, "false positives, LHA-Suspicion").Value, report.Find(r, "false positives, LHA-Probe").Value
	// In this small cluster, Lifeguard and LHA-Suspicion leave about equally few.
	if lifeguard > suspicion+1 || max(lifeguard, suspicion) >= probe/5 || probe >= 100 {
		t.Errorf("false positives are %.3g %% of SWIM's with Lifeguard, %.3g %% with LHA-Suspicion, %.3g %% with LHA-Probe, want increasing values",
			lifeguard, suspicion, probe)
	}
	if swim := report.Find(r, "in a run of SWIM, 6 blocked").Value; swim < 50 {
		t.Errorf("SWIM has %.3g false positives per run, want at least 50", swim)
	}
	if packets := report.Find(r, "packets, Lifeguard").Value; packets < 80 || packets > 250 {
		t.Errorf("Lifeguard sends %.3g %% of the packets of SWIM, want 80 to 250 %%", packets)
	}
	for _, f := range r.Figures {
		if strings.Contains(f.Name, "false positives, ") && (f.Low > f.Value || f.High < f.Value || f.Source == "") {
			t.Errorf("%s: %v from %v to %v, expected %v (%s)", f.Name, f.Value, f.Low, f.High, f.Expected, f.Source)
		}
	}
	if len(r.Charts) != 2 || len(r.Charts[0].Series) != len(variants) {
		t.Errorf("%d charts", len(r.Charts))
	}
}

func TestLifeguardStudyBlocksAsManyMembersAsThePaper(t *testing.T) {
	for _, c := range []struct {
		setup   Setup
		blocked []int
		blocks  int
		gaps    int
		runs    int
	}{
		{Setup{}, lifeguardBlocked, 6, 8, 1},
		{Setup{Full: true}, lifeguardBlocked, 6, 8, 10},
		{Setup{Nodes: []int{64}, Runs: 2}, []int{1, 4, 8, 12, 16}, 6, 8, 2},
		{Setup{Nodes: []int{4}}, []int{1}, 6, 8, 1},
	} {
		g := c.setup.lifeguardGrid()
		if !slices.Equal(g.blocked, c.blocked) || len(g.blocks) != c.blocks || len(g.gaps) != c.gaps || g.runs != c.runs {
			t.Errorf("%+v: got %+v", c.setup, g)
		}
	}
}

func TestInterruptedLifeguardStudyKeepsCompletedRuns(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	completed := -1 // the first call reports 0 runs
	g := lifeguardGrid{nodes: 4, runs: 1, blocked: []int{1, 2, 3}, blocks: milliseconds(16384), gaps: milliseconds(64)}
	r, err := lifeguardOf(flavourReference, g).Run(ctx, Setup{Seed: 1, Workers: 1, Progress: func(harness.Progress) {
		completed++
		if completed == 7 {
			stop()
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	if r.Partial != "after 7 of 15 runs" || r.Name != "lifeguard-reference" || report.Find(r, "packets, Buddy").Value == 0 {
		t.Errorf("partial %q, figures %+v", r.Partial, r.Figures)
	}
	numbers := 0
	for _, f := range r.Figures {
		if strings.HasPrefix(f.Name, "false positives in a run of SWIM") && strings.HasSuffix(f.Name, " blocked") {
			numbers++
		}
	}
	if numbers != 1 {
		t.Errorf("results for %d numbers of blocked members, want only the one that all variants have completed", numbers)
	}
}

func TestProportionsOfSumsHaveIntervals(t *testing.T) {
	var even, uneven proportion
	for range 10 {
		even.add(1, 2)
	}
	for k := range 10 {
		uneven.add(float64(k%2), 1)
	}
	if f := even.figure("x"); f.Value != 50 || f.Low != 50 || f.High != 50 {
		t.Errorf("equal runs: %+v", f)
	}
	if f := uneven.figure("x"); f.Value != 50 || f.Low < 5 || f.Low > 25 || f.High < 75 || f.High > 95 {
		t.Errorf("unequal runs: %+v", f)
	}
}

// A blocked member looks like a stalled one. Our reaction to a stall is not part of the paper, and
// would multiply the false positives after long blocks.
func TestLifeguardPreventsFalsePositivesOfLongBlocks(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	cell := lifeguardCell{blocked: 16, block: 16384 * time.Millisecond, gap: 256 * time.Millisecond}
	var swim, lifeguard lifeguardRun
	for r, v := range map[*lifeguardRun]variant{&swim: variants[0], &lifeguard: variants[len(variants)-1]} {
		if err := r.run(t.Context(), 1, lifeguardNodes, v.config(flavourPaper), cell); err != nil {
			t.Fatal(err)
		}
	}
	if 50*lifeguard.Total >= swim.Total {
		t.Errorf("Lifeguard has %d false positives and SWIM %d, want less than 2 %%", lifeguard.Total, swim.Total)
	}
}
