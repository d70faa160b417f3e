package experiment

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/sim/internal/chart"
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

func TestSweepPrintsConstantFiguresOnce(t *testing.T) {
	results := runSweep(t, `{"scenario": "idle", "nodes": 5, "for": "1m", "probe_interval": ["1s", "2s"]}`)
	overview, _, err := Summarize(bytes.NewReader(results))
	if err != nil {
		t.Fatal(err)
	}
	const label = "healthy members suspected, in the whole cluster"
	last := overview.Tables[len(overview.Tables)-1]
	if !slices.ContainsFunc(last.Rows, func(row []string) bool { return row[0] == label && strings.HasPrefix(row[1], "0 /day (0 to ") }) {
		t.Errorf("no row for the false suspicions in %+v", last)
	}
	for _, c := range overview.Charts {
		constant := slices.ContainsFunc(last.Rows, func(row []string) bool { return row[0] == c.Title })
		if strings.Contains(c.Note, "same at all points") != constant {
			t.Errorf("chart %q has the note %q; constant: %t", c.Title, c.Note, constant)
		}
	}
}

func TestRunsWithAndWithoutFaultsShareAChart(t *testing.T) {
	results := runSweep(t, `{"scenario": "idle", "nodes": [3, 4], "for": "5s", "faults": ["", "kill"]}`)
	overview, _, err := Summarize(bytes.NewReader(results))
	if err != nil {
		t.Fatal(err)
	}
	charts := slices.DeleteFunc(overview.Charts, func(c chart.Chart) bool { return c.Key != "suspected" })
	if len(charts) != 1 || strings.Contains(charts[0].Title, "healthy") {
		t.Errorf("%+v, want one chart that is not about healthy members", charts)
	}
}

func TestCSVOfASweepNamesItsStatistic(t *testing.T) {
	results := runSweep(t, `{"scenario": "crash", "seeds": "1..2", "nodes": [3, 4], "for": "10m"}`)
	overview, _, err := Summarize(bytes.NewReader(results))
	if err != nil {
		t.Fatal(err)
	}
	files := make(map[string]string)
	for _, c := range Charts(overview) {
		files[c.FileKey()] = c.CSV(nil)
	}
	for key, want := range map[string]string{
		"first_report": "mean", "first_report_p90": "90th percentile",
	} {
		if !strings.Contains(files[key], "\nseries,x,y,low,high\n"+want+",3,") {
			t.Errorf("%s: want the series %q in\n%s", key, want, files[key])
		}
	}
}

func TestLogarithmicAxisIsLabelled(t *testing.T) {
	for values, want := range map[string]bool{"[1, 2, 8]": true, "[1, 2, 4]": false} {
		text := `{"scenario": "idle", "nodes": 3, "for": "2s", "suspicion_mult": ` + values + `}`
		overview, _, err := Summarize(bytes.NewReader(runSweep(t, text)))
		if err != nil {
			t.Fatal(err)
		}
		var page strings.Builder
		if err := WriteHTML(&page, overview); err != nil {
			t.Fatal(err)
		}
		c := Charts(overview)[0]
		for format, drawn := range map[string]string{"HTML": page.String(), "SVG": c.SVG(nil)} {
			if strings.Contains(drawn, "suspicion_mult, logarithmic axis</text>") != want {
				t.Errorf("%s, %s: want a logarithmic axis: %t", values, format, want)
			}
		}
		if csv := c.CSV(nil); !strings.Contains(csv, "x: suspicion_mult\n") {
			t.Errorf("%s: the axis has another name in\n%s", values, csv)
		}
	}
}

func TestLabelsOfAnOverviewDoNotReferToOtherRows(t *testing.T) {
	reference := regexp.MustCompile(`\b(them|these|then|the same)\b`)
	const format = `{"scenario": %q, "nodes": [3, 4], "for": "2s", "faults": "crash for=1s"}`
	for _, s := range Scenarios() {
		overview, _, err := Summarize(bytes.NewReader(runSweep(t, fmt.Sprintf(format, s.Name))))
		if err != nil || len(overview.Tables) == 0 {
			t.Fatalf("%s: no tables: %v", s.Name, err)
		}
		var labels []string
		for _, table := range overview.Tables {
			labels = slices.Concat(labels, table.Head, slices.Concat(table.Rows...))
		}
		for _, c := range overview.Charts {
			labels = append(labels, c.Title)
		}
		for _, label := range labels {
			if reference.MatchString(label) {
				t.Errorf("%s: %q needs the row before it", s.Name, label)
			}
		}
	}
}

func TestRemarksAndLabelsOfASweepAreTrue(t *testing.T) {
	results := runSweep(t, `{"scenario": "crash", "seeds": "1..2", "for": ["2m", "10m"], "nodes": 8}`)
	overview, _, err := Summarize(bytes.NewReader(results))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range overview.Charts {
		points := c.Series[0].Points
		isConstant := len(points) == 2 && chart.Number(points[0].Y) == chart.Number(points[1].Y)
		if strings.Contains(c.Note, "same at all points") != isConstant {
			t.Errorf("chart %q has the points %v and the note %q", c.Title, points, c.Note)
		}
		if c.Y.Label == "mean" && c.Y.Unit == "" {
			t.Errorf("the axis of chart %q does not say what it shows", c.Title)
		}
	}
	titles := make(map[string]bool)
	for _, table := range overview.Tables {
		if titles[table.Title] || table.Title == "Continued" {
			t.Errorf("the title %q does not identify its table", table.Title)
		}
		titles[table.Title] = true
	}
}
