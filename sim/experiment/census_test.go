package experiment

import (
	"slices"
	"testing"

	"serf/sim/internal/chart"
	"serf/sim/testutil"
)

// runWithCharts is runWithOptions with charts.
func runWithCharts(t *testing.T, s Scenario, options ...string) *Report {
	t.Helper()
	p, err := withOptions(options...)
	testutil.Require(t, err)
	p.Charts = true
	return runScenario(t, s.Run, p)
}

// sizeLines returns the largest, the median and the smallest size in the chart of r.
func sizeLines(t *testing.T, r *Report) []chart.Series {
	t.Helper()
	i := slices.IndexFunc(r.Charts, func(c chart.Chart) bool { return c.Key == "cluster_size" })
	if i < 0 {
		t.Fatal("the report has no chart of the cluster size")
	}
	return r.Charts[i].Series
}

func TestCensusFollowsTheSizeAfterACrash(t *testing.T) {
	options := []string{"for", "40s", "faults", "kill hosts=2 at=15s"}
	r := runWithCharts(t, faultsScenario, options...)
	testutil.Want(t, "hash with charts", r.Hash, runWithOptions(t, faultsScenario, options...).Hash)
	testutil.Want(t, "smallest size", figureByKey(r, "size_smallest").Value, 19)
	if n := figureByKey(r, "sizes").Value; n != 2 && n != 3 {
		t.Errorf("%v different sizes, want 21, 19 and perhaps 20", n)
	}
	if n := figureByKey(r, "size_missing").Value; !(n > 0.7 && n < 1.3) {
		t.Errorf("%v members are missing on average, want two for about half of the time", n)
	}
	for _, line := range sizeLines(t, r) {
		testutil.Want(t, line.Name+" at first", line.Points[0].Y, 21)
		testutil.Want(t, line.Name+" in the end", line.Points[len(line.Points)-1].Y, 19)
	}
}

// The member that is cut off lists only itself as alive.
func TestCensusOmitsAffectedMembers(t *testing.T) {
	r := runWithOptions(t, faultsScenario, "nodes", "5", "for", "2m", "faults", "partition for=2m")
	testutil.Want(t, "smallest size", figureByKey(r, "size_smallest").Value, 4)
}

func TestCensusWithoutAHealthyMemberHidesNoOutage(t *testing.T) {
	for faults, smallest := range map[string]float64{
		"crash hosts=100% at=5s for=30s":     0,
		"leave hosts=100% for=5s":            0,
		"late hosts=100% for=1m; kill at=5s": 4,
	} {
		r := runWithOptions(t, faultsScenario, "nodes", "5", "for", "2m", "faults", faults)
		testutil.Want(t, "smallest size with "+faults, figureByKey(r, "size_smallest").Value, smallest)
		if n := figureByKey(r, "size_missing").Value; !(n > 0.1) {
			t.Errorf("%s: %v members are missing on average", faults, n)
		}
	}
}

func TestCensusChartsAClusterThatFormsWithinASecond(t *testing.T) {
	r := runWithCharts(t, stormScenario, "nodes", "5")
	if s := figureByKey(r, "agreement").Value; s >= 1 {
		t.Fatalf("the members agree after %v s", s)
	}
	for _, line := range sizeLines(t, r) {
		testutil.Want(t, line.Name+" in the end", line.Points[len(line.Points)-1].Y, 5)
	}
}

func TestChartOfALongCensusIsBoundedAndKeepsAShortDip(t *testing.T) {
	r := runWithCharts(t, faultsScenario, "nodes", "3", "for", "1h", "faults", "crash at=30m for=8s")
	smallest := sizeLines(t, r)[2].Points
	if len(smallest) > censusPointsMax {
		t.Errorf("%d points, want at most %d", len(smallest), censusPointsMax)
	}
	testutil.Want(t, "the dip is drawn", slices.ContainsFunc(smallest, func(p chart.Point) bool { return p.Y == 2 }), true)
}

func TestMembersWithHashiCorpRulesJoinSlowly(t *testing.T) {
	ours := runWithOptions(t, stormScenario, "nodes", "100")
	theirs := runWithOptions(t, stormScenario, "nodes", "100", "hashicorp", "100%")
	if a, b := figureByKey(ours, "agreement").Value, figureByKey(theirs, "agreement").Value; b < 3*a || b < 2 {
		t.Errorf("agreement after %v s, and with the rules of HashiCorp Serf after %v s; want at least 2 s and three times as long", a, b)
	}
	if n := figureByKey(theirs, "sizes").Value; n < 20 {
		t.Errorf("%v different sizes with the rules of HashiCorp Serf, want at least 20", n)
	}
}
