package experiment

import (
	"bytes"
	"slices"
	"testing"

	"serf/sim/chart"
)

func TestChartsOfConstantFiguresComeLast(t *testing.T) {
	results := runSweep(t, `{"scenario": "faults", "nodes": 5, "for": "1m", "faults": "power-off for=1m", "probe_interval": ["1s", "2s"]}`)
	overview, _, err := Summarize(bytes.NewReader(results))
	if err != nil {
		t.Fatal(err)
	}
	hasColumn := func(c chart.Chart) bool {
		return slices.ContainsFunc(overview.Tables, func(table Table) bool { return slices.Contains(table.Head, c.Title) })
	}
	first := slices.IndexFunc(overview.Charts, func(c chart.Chart) bool { return !hasColumn(c) })
	if first < 1 || slices.ContainsFunc(overview.Charts[first:], hasColumn) {
		t.Errorf("the first constant figure has chart %d of %d; want all after those that vary", first, len(overview.Charts))
	}
}
