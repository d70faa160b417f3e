package experiment

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime"
	"testing"
)

var (
	rewrite   = flag.Bool("rewrite", false, "measure ranges.txt again")
	rangeRuns = flag.Int("runs", 300, "number of checkups of each kind for -rewrite")
)

const rangesHead = `# Reference ranges of the random trials: what unchanged code measures. "make sim-ranges" writes this
# file. Run it after a change of the protocol, and read the differences: each should be intended.
#
# Each cell has the limits that one run in a hundred exceeds, then the mean and the standard deviation
# of ln(1 + value). "-" means that the value was always 0.
`

// With -rewrite, this test measures the ranges. "make sim" compares them with many runs.
func TestRangesHaveTheValuesOfEachKind(t *testing.T) {
	if *rewrite {
		rewriteRanges(t)
		return
	}
	ranges, err := parseRanges(rangesText)
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range checkupKinds {
		expected := ranges[kind.String()]
		if expected == nil {
			t.Fatalf("ranges.txt has no %v: run make sim-ranges", kind)
		}
		measured := make(map[string]float64)
		for seed := range uint64(2) { // one run in a hundred is outside a range
			values, violation, err := runCheckup(kind, 1+seed)
			if err != nil || violation != nil {
				t.Errorf("%v: violation %v, error %v", kind, violation, err)
			}
			for name, v := range values {
				measured[name] += v
			}
		}
		for name, ref := range expected.values {
			if ref.low > 0 && measured[name] == 0 {
				t.Errorf("%v: %s is 0, want at least %v: run make sim-ranges", kind, name, ref.low)
			}
		}
	}
}

func rewriteRanges(t *testing.T) {
	r, failed, err := measureRanges(t.Context(), *rangeRuns, runtime.GOMAXPROCS(0))
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range failed { // they are not part of the ranges
		t.Errorf("%v\n%s", o.Violation, o.replay())
	}
	var text bytes.Buffer
	fmt.Fprint(&text, rangesHead)
	if err := r.write(&text); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("ranges.txt", text.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// A change of a tenth of the runs, or of their mean, is found. The same distribution passes.
func TestDeviationsAreFound(t *testing.T) {
	reference := make(sampled)
	for i := range 1000 {
		reference.add("kind", map[string]float64{"steady": 50 + float64(i%10), "rare": float64(i % 50 / 49), "tail": float64(i%100/99) * 1000})
	}
	ranges := reference.ranges()
	for _, test := range []struct {
		name   string
		change func(i int, values map[string]float64)
		want   string
	}{
		{"no change", func(int, map[string]float64) {}, ""},
		{"higher mean", func(_ int, v map[string]float64) { v["steady"] *= 1.15 }, "steady"},
		{"always outside", func(_ int, v map[string]float64) { v["tail"] = 2000 }, "tail"},
		{"new value in a quarter of the runs", func(i int, v map[string]float64) { v["new"] = float64(i % 4 / 3) }, "new"},
		{"value no longer measured", func(_ int, v map[string]float64) { delete(v, "steady") }, "steady"},
		{"one extreme run", func(i int, v map[string]float64) { v["rare"] += float64(i/99) * 1e6 }, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			now := make(sampled)
			for i := range 100 {
				values := map[string]float64{"steady": 50 + float64(i*7%10), "rare": float64(i % 50 / 49), "tail": float64(i%100/99) * 1000}
				test.change(i, values)
				now.add("kind", maps.Clone(values))
			}
			found := ""
			if list := now.deviations(ranges); len(list) > 0 {
				found = list[0].Name
			}
			if found != test.want {
				t.Errorf("found %q, want %q", found, test.want)
			}
		})
	}
}

func TestRangesSurviveWritingAndParsing(t *testing.T) {
	s := make(sampled)
	s.add("a-5", map[string]float64{"x": 3, "y z": 0.5})
	s.add("b", map[string]float64{"x": 1e6})
	var text, again bytes.Buffer
	if err := s.ranges().write(&text); err != nil {
		t.Fatal(err)
	}
	r, err := parseRanges("# comment\n" + text.String())
	if err != nil {
		t.Fatal(err)
	}
	if err := r.write(&again); err != nil || again.String() != text.String() {
		t.Errorf("%v\n%s\nthen\n%s", err, &text, &again)
	}
	if _, err := parseRanges("runs\ta x\n"); err == nil {
		t.Error("a wrong number of runs was accepted")
	}
}
