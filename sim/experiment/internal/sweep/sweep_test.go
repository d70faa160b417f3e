package sweep

import (
	"bytes"
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"serf/sim/experiment/internal/report"

	"go.uber.org/goleak"
)

const smallSweep = `{"scenario": "sum", "seeds": "3..4", "nodes": [5, 8], "loss": ["0%", 0.05, "20%"], "for": "30s"}`

// sums has one scenario for every name, which adds up the seed and the lengths of the values.
var sums = &Scenarios{
	Parameters: []Parameter{anyValue("nodes"), anyValue("loss"), anyValue("for"), anyValue("set")},
	Find:       func(string) (Scenario, bool) { return sum{}, true },
}

func anyValue(name string) Parameter {
	return Parameter{Name: name, Check: func(string) error { return nil }}
}

type sum struct{}

func (sum) Duration() time.Duration { return time.Minute }
func (sum) Check(Point) error       { return nil }
func (sum) Describe(p Point) string { return strings.Join(p.Values, " ") }

func (sum) Revision(Point) int { return 0 }

func (sum) SeedsForInterval(Point, string, int) int { return 0 }

func (s sum) Run(_ context.Context, p Point) (*report.Report, error) {
	return &report.Report{Setting: s.Describe(p), Figures: []report.Figure{{Name: "sum", Value: float64(int(p.Seed) + len(s.Describe(p)))}}}, nil
}

func parseSweep(t *testing.T, text string) *Sweep {
	t.Helper()
	s, err := Parse(strings.NewReader(text), sums)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// runSweep runs one shard of the sweep in text from the beginning.
func runSweep(t *testing.T, text string, shard Shard, workers int) []byte {
	t.Helper()
	s := parseSweep(t, text)
	var b bytes.Buffer
	run := Runner{Sweep: s, Shard: shard, Workers: workers}
	if done, err := run.Run(context.Background(), &b); err != nil || done != run.Points() {
		t.Fatalf("%d points, %v", done, err)
	}
	return b.Bytes()
}

// parts runs all shards.
func parts(t *testing.T, text string, of int) (files []File) {
	t.Helper()
	for i := range of {
		shard := Shard{i + 1, of}
		files = append(files, File{"part" + shard.String(), bytes.NewReader(runSweep(t, text, shard, 2))})
	}
	return files
}

func TestMergedShardsHaveTheSameBytes(t *testing.T) {
	defer goleak.VerifyNone(t)
	whole := runSweep(t, smallSweep, Shard{}, 1)
	if n := bytes.Count(whole, []byte("\n")); n != 13 {
		t.Fatalf("%d lines", n)
	}
	for _, of := range []int{1, 5, 20} { // with 20 shards, some have no points
		files := parts(t, smallSweep, of)
		files[0], files[of-1] = files[of-1], files[0]
		var merged bytes.Buffer
		if _, err := Merge(&merged, files, sums); err != nil {
			t.Fatalf("%d shards: %v", of, err)
		}
		if !bytes.Equal(merged.Bytes(), whole) {
			t.Errorf("%d shards: the merged results differ", of)
		}
	}
}

func TestMergeRejectsIncompleteSweeps(t *testing.T) {
	read := func(shard string, text string) File {
		s, err := ParseShard(shard)
		if err != nil {
			t.Fatal(err)
		}
		return File{"f" + shard, bytes.NewReader(runSweep(t, text, s, 1))}
	}
	torn := func(f File, keep func(b []byte) []byte) File {
		var b bytes.Buffer
		_, _ = b.ReadFrom(f.R) // reads from memory and cannot fail
		return File{f.Name, bytes.NewReader(keep(b.Bytes()))}
	}
	other := strings.Replace(smallSweep, "3..4", "3..5", 1)
	for _, test := range []struct {
		want  string
		files []File
	}{
		{"no files to merge", nil},
		{"missing shard 1/3, 3/3: run the sweep with -shard 1/3", []File{read("2/3", smallSweep)}},
		{"f1/2 and f1/2 are both shard 1/2", []File{read("1/2", smallSweep), read("1/2", smallSweep)}},
		{"f1/2 is shard 1/2 and f2/3 is shard 2/3: they overlap", []File{read("1/2", smallSweep), read("2/3", smallSweep)}},
		{"f1/2 and f2/2 belong to different sweeps", []File{read("1/2", smallSweep), read("2/2", other)}},
		{"f2/2: shard 2/2 is incomplete, point 11 is missing", []File{
			read("1/2", smallSweep), torn(read("2/2", smallSweep), func(b []byte) []byte { return b[:len(b)-5] })}},
		{"f1/1: expected the result of point 0", []File{
			torn(read("1/1", smallSweep), func(b []byte) []byte {
				lines := bytes.SplitAfter(b, []byte("\n"))
				return append(lines[0], lines[2]...)
			})}},
		{"f1/1: unexpected data", []File{torn(read("1/1", smallSweep), func(b []byte) []byte { return append(b, "x\n"...) })}},
		{"not a sweep results file", []File{{"x", strings.NewReader("hello\n")}}},
	} {
		if _, err := Merge(&bytes.Buffer{}, test.files, sums); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}

func TestSweepResumesAfterCompletedPoints(t *testing.T) {
	s := parseSweep(t, smallSweep)
	shard := Shard{2, 2}
	whole := runSweep(t, smallSweep, shard, 1)
	head := bytes.IndexByte(whole, '\n') + 1
	first := head + bytes.IndexByte(whole[head:], '\n') + 1
	for _, keep := range []int{0, head - 1, head, first - 1, first, first + 3, len(whole) - 1, len(whole)} {
		there := bytes.Clone(whole[:keep])
		done, size, err := s.Done(bytes.NewReader(there), shard)
		if err != nil {
			t.Fatalf("with %d bytes: %v", keep, err)
		}
		b := bytes.NewBuffer(there[:size])
		run := Runner{Sweep: s, Shard: shard, Skip: done}
		if _, err := run.Run(context.Background(), b); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(b.Bytes(), whole) {
			t.Fatalf("resumed after %d of %d bytes, the results differ", keep, len(whole))
		}
	}
	if _, _, err := s.Done(strings.NewReader("a text file without a newline"), shard); err == nil {
		t.Error("an unrelated file would be overwritten")
	}
	if _, _, err := s.Done(bytes.NewReader(whole), Shard{1, 2}); err == nil || !strings.Contains(err.Error(), "another sweep or shard") {
		t.Errorf("results from another shard: %v", err)
	}
}

// stopper cancels a context when the second line is written.
type stopper struct {
	bytes.Buffer
	stop func()
}

func (s *stopper) Write(b []byte) (int, error) {
	if s.Len() > 0 {
		s.stop()
	}
	return s.Buffer.Write(b)
}

func TestInterruptedSweepKeepsWholeLines(t *testing.T) {
	defer goleak.VerifyNone(t)
	ctx, stop := context.WithCancel(context.Background())
	w := &stopper{stop: stop}
	run := Runner{Sweep: parseSweep(t, smallSweep), Workers: 3}
	done, err := run.Run(ctx, w)
	if err != nil || done < 1 || done == run.Points() {
		t.Fatalf("%d of %d points, %v", done, run.Points(), err)
	}
	if n := bytes.Count(w.Bytes(), []byte("\n")); n != done+1 || !bytes.HasPrefix(runSweep(t, smallSweep, Shard{}, 1), w.Bytes()) {
		t.Errorf("%d lines after %d points, or not the first ones", n, done)
	}
}

type full struct{}

func (full) Write([]byte) (int, error) { return 0, errors.New("disk full") }

func TestSweepEndsAfterWriteError(t *testing.T) {
	defer goleak.VerifyNone(t)
	run := Runner{Sweep: parseSweep(t, smallSweep), Skip: 1, Workers: 2}
	if _, err := run.Run(context.Background(), full{}); err == nil || !strings.Contains(err.Error(), "disk full") {
		t.Errorf("got %v", err)
	}
}

func TestSummaryIgnoresUnmeasuredValues(t *testing.T) {
	s := summary{scenario: sum{}, figures: make(map[string]*report.Sample), seedsWith: make(map[string]int),
		cases: make(map[string][]float64)}
	for _, v := range []float64{math.NaN(), 2, 4} {
		found := &report.Report{Figures: []report.Figure{{Name: "n", Value: v}}}
		s.add(&storedResult{Found: found})
	}
	if f := s.figure(s.first.Figures[0]); f.Value != 3 {
		t.Errorf("the mean is %v, want 3", f.Value)
	}
}

func TestSummaryHasATotalOnlyIfEachSeedHasOne(t *testing.T) {
	for _, c := range []struct {
		totals []float64
		want   float64
	}{{[]float64{5, 5, 5}, 15}, {[]float64{0, 5, 5}, 0}, {[]float64{5, 0, 5}, 0}} {
		s := summary{scenario: sum{}, figures: make(map[string]*report.Sample), seedsWith: make(map[string]int),
			cases: make(map[string][]float64), pooled: map[string]Pooling{"n": {As: Count}}}
		for _, of := range c.totals {
			s.add(&storedResult{Found: &report.Report{Figures: []report.Figure{{Key: "n", Name: "n", Value: 4, Of: of}}}})
		}
		if all, each := s.totals()[0].Of, s.figure(s.order[0]).Of; all != c.want || each != c.want/3 {
			t.Errorf("the totals %v give %v, and %v per seed; want %v", c.totals, all, each, c.want)
		}
	}
}
