package report

import (
	"fmt"
	"strings"
	"testing"

	"serf/sim/internal/chart"
)

func TestChartFilesStateWhatTheyOmit(t *testing.T) {
	var sample Sample
	for i := range distributionMax + 1 {
		sample.Add(float64(i))
	}
	var reports []*Report
	for i := range besideMax + 2 {
		line := chart.Series{Name: "line", Points: []chart.Point{{X: 1, Y: 2}}}
		reports = append(reports, &Report{
			Name: "crash", Variant: fmt.Sprint("faults crash:hosts=", i), Partial: "half of it",
			Distributions: []Distribution{sample.Distribution("delay", "s", 0)},
			Charts:        []chart.Chart{{Key: "agreement", Title: "Agreement", Series: []chart.Series{line}}},
			Bands:         []chart.Bands{{Key: "members", Title: "Members", End: 1}},
		})
	}
	files := make(map[string]NamedChart)
	for _, c := range Charts(reports...) {
		files[c.FileKey()] = c
	}
	if want := 2 + len(reports); len(files) != want {
		t.Fatalf("got %d different files, want %d", len(files), want)
	}
	for _, key := range []string{"delay", "agreement"} {
		c := files[key]
		csv, svg := c.CSV(c.Origin), c.SVG(c.Origin)
		for i, r := range reports {
			if inCSV, drawn := strings.Contains(csv, "\n"+r.Variant+","), strings.Contains(svg, r.Variant+"</text>"); !inCSV || drawn != (i < besideMax) {
				t.Errorf("%s: %s is in the CSV file: %v; drawn: %v", key, r.Variant, inCSV, drawn)
			}
		}
		if !strings.Contains(svg, "8 of 10 variants; all are in the CSV</text>") || !strings.Contains(csv, "interrupted: half of it") {
			t.Errorf("%s: the files do not state what is missing:\n%.900s", key, csv)
		}
	}
	if c, want := files["delay"], "at most 500 of the measured values"; !strings.Contains(c.CSV(nil), want) || !strings.Contains(c.SVG(nil), want) {
		t.Errorf("%q is missing from a file", want)
	}
}
