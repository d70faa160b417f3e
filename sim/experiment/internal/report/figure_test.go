package report

import (
	"encoding/json"
	"math"
	"strings"
	"testing"
)

func TestRareEventsHavePoissonIntervals(t *testing.T) {
	// The exact limits of the Poisson distribution.
	for _, c := range []struct{ seen, low, high float64 }{
		{0, 0, 3.69}, {1, 0.025, 5.57}, {10, 4.80, 18.39}, {100, 81.4, 121.6},
	} {
		f := PoissonRate("x", c.seen, 2, "1/day")
		if f.Value != c.seen/2 || math.Abs(f.Low-c.low/2) > 0.02 || math.Abs(f.High-c.high/2) > 0.02 {
			t.Errorf("%v seen in two days: %+v, want %v to %v", c.seen, f, c.low/2, c.high/2)
		}
	}
}

func TestZeroValuesAreWrittenToJSON(t *testing.T) {
	f := Figure{Name: "x", Value: 1, High: 2}.Expect(0, "book")
	b, err := json.Marshal(f)
	if err != nil || !strings.Contains(string(b), `"low":0,"high":2,"expected":0,"source":"book"`) {
		t.Errorf("%v, %s", err, b)
	}
	var again Figure
	if err := json.Unmarshal(b, &again); err != nil || again != f {
		t.Errorf("%v, read back as %+v", err, again)
	}
}

func TestGroupedEventsHaveOnlyAnUpperBoundForZero(t *testing.T) {
	if f := GroupedRate("x", 58, 29, 2, "1/day"); f.Value != 29 || f.Bounded() {
		t.Errorf("58 seen in two days: %+v, want 29 without an interval", f)
	}
	if f := GroupedRate("x", 0, 29, 2, "1/day"); f.Value != 0 || f.Low != 0 || math.Abs(f.High-29*3.69/2) > 0.5 {
		t.Errorf("none seen in two days: %+v, want up to 3.69 groups of 29", f)
	}
}
