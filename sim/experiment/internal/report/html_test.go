package report

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"serf/sim/internal/chart"
)

func page(t *testing.T, reports ...*Report) string {
	t.Helper()
	var b strings.Builder
	if err := WriteHTML(&b, reports...); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestPageShowsVariantsSideBySide(t *testing.T) {
	report := func(variant string, value float64) *Report {
		line := chart.Series{Name: "agreement", Points: []chart.Point{{X: 0, Y: 0}, {X: 1, Y: value}}}
		return &Report{
			Name: "crash", Title: "T", Variant: variant, Setting: "S", Hash: "0123456789", Notes: []string{"read me"},
			Figures:       []Figure{{Name: "first", Value: value, Unit: "s", Low: 1, High: 2, Expected: 7, Source: "book"}},
			Distributions: []Distribution{{Name: "D", Unit: "s", Count: 1, Of: 2, Values: []float64{value}}},
			Charts:        []chart.Chart{{Title: "Convergence", Series: []chart.Series{line}}},
			Bands:         []chart.Bands{{Title: "Members", End: 1}},
		}
	}
	text := page(t, report("loss 1%", 1.25), report("loss 5%", 2.5))
	for _, want := range []string{
		`<th scope="col">loss 1%</th><th scope="col">loss 5%</th>`, "[1] book",
		`<td>1.3 s<small>95 %: 1.0 to 2.0<br>expected 7 s [1]</small></td><td>2.5 s<small>95 %: 1.0 to 2.0<br>expected 7 s [1]</small></td>`,
		"Members: loss 1%", "Members: loss 5%", "loss 5%: 50 at 2.5",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from\n%s", want, text)
		}
	}
	for once, n := range map[string]int{"<figcaption>D<": 1, "<figcaption>Convergence<": 1, "read me": 1} {
		if got := strings.Count(text, once); got != n {
			t.Errorf("found %q %d times, want %d", once, got, n)
		}
	}
}

// A study reports the same figure for several cluster sizes.
func TestPageShowsFiguresWithEqualNames(t *testing.T) {
	source := "a model"
	r := &Report{Name: "n", Title: "T", Figures: []Figure{
		{Name: "until half of 30", Value: 1.5}, {Name: "until all", Value: 2.5, Expected: 1, Source: source},
		{Name: "until half of 100", Value: 3.5}, {Name: "until all", Value: 4.5, Expected: 2, Source: source},
		{Name: "b", Value: 5.5, Source: source}, {Name: "c", Value: 6.5, Source: source}, {Name: "d", Value: 7.5, Source: source},
	}}
	text := page(t, r)
	for _, want := range []string{"<td>1.5<", "<td>2.5<", "<td>3.5<", "<td>4.5<", "<td>7.5<", "[1] a model"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from\n%s", want, text)
		}
	}
	if strings.Index(text, "<td>4.5<") < strings.Index(text, "<td>3.5<") {
		t.Error("the figures are not in the order of the report")
	}
}

func TestVariantsAreComparedInAChartPerLine(t *testing.T) {
	report := func(variant string) *Report {
		return &Report{Name: "n", Title: "T", Variant: variant, Charts: []chart.Chart{{Title: "Bandwidth", Series: []chart.Series{
			{Name: "in packets", Points: []chart.Point{{X: 1, Y: 2}}}, {Name: "in streams", Points: []chart.Point{{X: 1, Y: 3}}}}}}}
	}
	charts := mergedCharts([]*Report{report("a"), report("b")})
	if len(charts) != 2 || charts[1].Title != "Bandwidth: in streams" || len(charts[1].Series) != 2 || charts[1].Series[1].Name != "b" {
		t.Errorf("%+v", charts)
	}
	if charts := mergedCharts([]*Report{report("")}); len(charts) != 1 || charts[0].Series[1].Name != "in streams" {
		t.Errorf("alone: %+v", charts)
	}
}

func TestPageHasTheChangesOfAComparison(t *testing.T) {
	a := &Report{Name: "x", Figures: []Figure{{Name: "time", Value: 2}}}
	b := &Report{Name: "x", Figures: []Figure{{Name: "time", Value: 3}}}
	if got := figures(Compare(a, b, "loss")); !strings.Contains(got, "change") || !strings.Contains(got, "+50") {
		t.Errorf("got %s, want a change of +50 %%", got)
	}
}

func TestPageHasARowForEachFigureOfAWideTable(t *testing.T) {
	part := func(name, value string) Table {
		return Table{Title: name, Whole: "all", Repeated: 1, Head: []string{"nodes", name}, Rows: [][]string{{"5", value}}}
	}
	other := Table{Title: "other"}
	want := []Table{{Title: "all", Head: []string{"", "nodes 5"}, Rows: [][]string{{"a", "1"}, {"b", "2"}}}, other}
	if got := turnParts([]Table{part("a", "1"), part("b", "2"), other}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	long := part("a", "1")
	long.Rows = slices.Repeat(long.Rows, besideColumns+1)
	if got := turnParts([]Table{long, long}); !reflect.DeepEqual(got, []Table{long, long}) {
		t.Errorf("with many combinations: got %v, want the parts", got)
	}
}
