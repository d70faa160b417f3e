package experiment

import "testing"

func TestValuesScenarioCountsTheMembersItReaches(t *testing.T) {
	r := runWithOptions(t, valuesScenario, "nodes", "20", "for", "1m", "latency", "40ms")
	half, all := figureByKey(r, "values_half").Value, figureByKey(r, "values_all").Value
	// An offer and a stream need at least four one-way trips of at least 20 ms.
	if !(half >= 0.08 && half < all && all < 2) {
		t.Errorf("half of the members have a change after %v s, and all after %v s", half, all)
	}
	if got := r.Distributions[0].Of; got != 4*19 || figureByKey(r, "values_missed").Value != 0 {
		t.Errorf("%d members could receive four changes, and the figures are %+v", got, r.Figures)
	}
	r = runWithOptions(t, valuesScenario, "nodes", "20", "for", "15s", "faults", "partition hosts=10 for=1m")
	if missed := figureByKey(r, "values_missed").Value; missed != 10 {
		t.Errorf("a change has missed %v members during a partition, want 10", missed)
	}
}
