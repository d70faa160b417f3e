package report

import (
	"math"
	"strings"
	"testing"
)

func TestFiguresHaveSensibleUnitsAndDigits(t *testing.T) {
	for want, f := range map[string]Figure{
		"4.83 ms":                         {Value: 0.004833, Unit: "s"},
		"-0.0563 ms":                      {Value: -0.00005628, Unit: "s"},
		"6.01 ms, 95 %: 5.91 to 6.12":     {Value: 0.006014, Low: 0.005909, High: 0.006119, Unit: "s"},
		"4.4 s, 95 %: 3.8 to 4.9":         {Value: 4.368, Low: 3.848, High: 4.888, Unit: "s"},
		"323.4 B/s, 95 %: 323.4 to 323.5": {Value: 323.44, Low: 323.43, High: 323.46, Unit: "B/s"},
		"0 /day, 95 %: 0 to 1800":         {High: 1778, Unit: "1/day"},
		"123 kB/s":                        {Value: 123456, Unit: "B/s"},
		"18.2 MB":                         {Value: 18_234_567, Unit: "B"},
		"123456":                          {Value: 123456},
		"20":                              {Value: 20},
		"0 s":                             {Unit: "s"},
	} {
		got := f.amount()
		if f.Bounded() {
			got += ", " + f.bounds()
		}
		if got != want {
			t.Errorf("%+v is shown as %q, want %q", f, got, want)
		}
	}
}

func TestCellsOfAColumnHaveOneUnit(t *testing.T) {
	for want, column := range map[string][]Figure{
		"9.7 kB/s (9.1 to 10.3); 9.6 kB/s":   {{Value: 9700, Low: 9100, High: 10300, Unit: "B/s"}, {Value: 9600, Unit: "B/s"}},
		"0.0123 s; 1.5 s; 0 s; not measured": {{Value: 0.0123, Unit: "s"}, {Value: 1.5, Unit: "s"}, {Unit: "s"}, {Value: math.Inf(1), Unit: "s"}},
		"0 ms; 12.3 ms; not measured":        {{Unit: "s"}, {Value: 0.0123, Unit: "s"}, {Value: math.NaN(), Unit: "s"}},
	} {
		if got := strings.Join(Estimates(column...), "; "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestColumnsAreWrappedWithoutLosingWords(t *testing.T) {
	long := strings.Repeat("größe ", 40) + "end"
	var b strings.Builder
	WriteColumns(&b, [][]string{{long, "1 s", long}, {"short"}, nil})
	for line := range strings.Lines(b.String()) {
		if len([]rune(line))-1 > LineWidth {
			t.Errorf("too long: %q", line)
		}
	}
	if got := len(strings.Fields(b.String())); got != 2*41+3 {
		t.Errorf("%d words in\n%s", got, b.String())
	}
	word := strings.Repeat("x", 2*LineWidth)
	if got := wrap("a "+word+" b", LineWidth, " "); len(got) != 3 || got[1] != " "+word {
		t.Errorf("a long word is wrapped as %q", got)
	}
}

func TestChangesOfZeroHaveNoSign(t *testing.T) {
	for difference, want := range map[float64]string{-0.1: "0 %", 0: "0 %", 0.1: "0 %", 2: "+2 %"} {
		if got := (&Figure{Value: difference}).change(&Figure{Value: 100})[2]; got != want {
			t.Errorf("%v of 100 is shown as %q, want %q", difference, got, want)
		}
	}
}
