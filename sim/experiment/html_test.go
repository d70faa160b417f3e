package experiment

import (
	"context"
	"strings"
	"testing"
	"time"

	"serf/sim/chart"
	"serf/sim/testutil"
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

func TestChartsShowACrashAndDoNotChangeTheRun(t *testing.T) {
	p := Params{Nodes: 12, Seed: 5, For: 2 * time.Minute, Profile: "lan", Loss: 0.02, Latency: time.Millisecond}
	plain, err := runCrash(context.Background(), p)
	if err != nil {
		t.Fatal(err)
	}
	p.Charts = true
	r, err := runCrash(context.Background(), p)
	if err != nil {
		t.Fatal(err)
	}
	if r.Hash != plain.Hash {
		t.Error("charts changed the run")
	}
	if len(plain.Charts)+len(plain.Bands) > 0 || len(r.Charts) != 3 || len(r.Bands) != 1 {
		t.Fatalf("%d charts and %d bands, and %d and %d without Charts", len(r.Charts), len(r.Bands), len(plain.Charts), len(plain.Bands))
	}
	least := 100.0
	for _, point := range r.Charts[0].Series[0].Points {
		least = min(least, point.Y)
	}
	if least < 80 || least >= 100 {
		t.Errorf("the minimum of correct entries is %v %%, want 80 to 100 %%", least)
	}
	victim := r.Bands[0].Rows[1]
	if len(victim.Marks) == 0 {
		t.Fatalf("the crash of %s is not marked", victim.Name)
	}
	down := victim.Marks[0]
	for _, s := range victim.Spans {
		if s.Level == 4 && s.From > down.From+2 && s.From < down.To {
			return
		}
	}
	t.Errorf("%s was down from %v to %v, but its spans are %v", victim.Name, down.From, down.To, victim.Spans)
}

func TestTimelineIsBounded(t *testing.T) {
	testutil.Long(t)
	p := Params{Nodes: 130, Seed: 5, For: 10 * time.Minute, Profile: "lan", Latency: time.Millisecond, Charts: true}
	r, err := runIdle(context.Background(), p)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(r.Charts[0].Series[0].Points); n > observationsMax+1 || n < observationsMax/2 {
		t.Errorf("%d observations", n)
	}
	if n := len(r.Bands[0].Rows); n != rowsMax {
		t.Errorf("%d rows", n)
	}
	if got := r.Bands[0].End; got != 600 {
		t.Errorf("the chart ends after %v s, want 600", got)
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
