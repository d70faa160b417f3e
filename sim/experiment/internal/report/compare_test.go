package report

import (
	"math"
	"strings"
	"testing"
)

func TestDifferenceCombinesBothIntervals(t *testing.T) {
	for _, c := range []struct{ a, b, want Figure }{
		{Figure{Value: 10, Low: 7, High: 13}, Figure{Value: 20, Low: 16, High: 24}, Figure{Value: 10, Low: 5, High: 15}},
		{Figure{Value: 10, Low: 10, High: 10}, Figure{Value: 20, Low: 16, High: 24}, Figure{Value: 10, Low: 6, High: 14}},
		// last_report has an interval without faults, and none with them.
		{Figure{Value: 4, Low: 3, High: 5}, Figure{Value: 8}, Figure{Value: 4}},
		{Figure{Value: 8}, Figure{Value: 4, Low: 3, High: 5}, Figure{Value: -4}},
		{Figure{Value: 10}, Figure{Value: 7}, Figure{Value: -3, Low: -3, High: -3}},
		// Intervals can be asymmetric: the lower bound uses that of b and the upper one of a.
		{Figure{Value: 0, High: 4}, Figure{Value: 3, Low: 0, High: 15}, Figure{Value: 3, Low: -2, High: 15}},
		// The error of a GroupedRate above 0 is not known, but that of equal values is 0.
		{Figure{Value: 0, High: 4}, Figure{Value: 30}, Figure{Value: 30}},
		{Figure{Value: 30}, Figure{Value: 0, High: 4}, Figure{Value: -30}},
		{Figure{Value: 0, High: 4}, Figure{Value: 30, Low: 30, High: 30}, Figure{Value: 30, Low: 26, High: 30}},
	} {
		if got := Difference(&c.a, &c.b); got != c.want {
			t.Errorf("from %+v to %+v: got %+v, want %+v", c.a, c.b, got, c.want)
		}
	}
	missing := Difference(&Figure{Value: math.NaN()}, &Figure{Value: 1})
	if missing.Measured() {
		t.Errorf("the difference from a missing value is %v", missing.Value)
	}
}

func TestComparisonIsOneTable(t *testing.T) {
	a := &Report{Name: "n", Title: "T", Setting: "S", Figures: []Figure{{Name: "old", Value: 4, Unit: "s", Low: 4, High: 4}, {Name: "only in A", Value: 1}}, Partial: "half"}
	b := &Report{Name: "n", Title: "T", Setting: "S2", Figures: []Figure{{Name: "old", Value: 3, Unit: "s", Low: 2, High: 4}}}
	var text strings.Builder
	if err := Write(&text, "text", Compare(a, b, "x=2")...); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"A: S\nB: S2\n", "old        4 s  3.0 s  −1.0 s  −2.0 to 0", "-25 %", "only in A  1", "A was interrupted: half"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%q is missing from\n%s", want, text.String())
		}
	}
}

func TestComparisonSaysWhichRunANoteIsAbout(t *testing.T) {
	a := &Report{Notes: []string{"Both.", "First."}}
	b := &Report{Notes: []string{"Both.", "Second."}}
	var text strings.Builder
	if err := Write(&text, "text", Compare(a, b, "x=2")...); err != nil {
		t.Fatal(err)
	}
	const want = "Both.\nFirst. This applies only to A.\nSecond. This applies only to B.\n"
	if !strings.Contains(strings.ReplaceAll(text.String(), "\n\n", "\n"), want) {
		t.Errorf("got\n%s\nwant it to contain\n%s", text.String(), want)
	}
}
