package report

import (
	"encoding/json"
	"math"
	"strings"
	"testing"
)

func TestSampleMeanAndQuantiles(t *testing.T) {
	var s Sample
	for _, v := range []float64{2, 4, 4, 4, 5, 5, 7, 9} {
		s.Add(v)
	}
	f := s.Figure("x", "s")
	if f.Value != 5 || math.Abs(f.High-f.Low-2*2.365*2.138/math.Sqrt(8)) > 0.02 {
		t.Errorf("mean %v, %v to %v", f.Value, f.Low, f.High)
	}
	if got := s.Quantile(0.5); got != 4 {
		t.Errorf("median %v", got)
	}
	if few := s.NineInTen("x", "s"); few.Measured() {
		t.Errorf("the 90th percentile of eight values is %v, want none", few.Value)
	}
	s.Add(11)
	s.Add(13)
	if got := s.NineInTen("x", "s").Value; got != 11 {
		t.Errorf("the 90th percentile of ten values is %v, want 11", got)
	}
}

func TestStudentQuantiles(t *testing.T) {
	for degrees, want := range map[int]float64{1: 12.706, 2: 4.303, 3: 3.182, 4: 2.776, 9: 2.262, 29: 2.045, 1000: 1.962} {
		if got := Student(degrees); math.Abs(got/want-1) > 0.01 {
			t.Errorf("%d degrees of freedom: %v, want %v", degrees, got, want)
		}
	}
}

func TestDistributionOfManyValuesKeepsItsShape(t *testing.T) {
	var s Sample
	for i := range 10_000 {
		s.Add(float64((i * 7919) % 10_000)) // a permutation of 0 to 9999
	}
	d := s.Distribution("x", "s", 12_000)
	if d.Count != 10_000 || d.Of != 12_000 || len(d.Values) != distributionMax {
		t.Fatalf("%d values of %d, %d kept", d.Count, d.Of, len(d.Values))
	}
	if d.Values[0] != 0 || d.Values[distributionMax-1] != 9999 || math.Abs(d.Values[distributionMax/2]-5000) > 20 {
		t.Errorf("from %v over %v to %v", d.Values[0], d.Values[distributionMax/2], d.Values[distributionMax-1])
	}
}

func TestReportShowsIntervalsAndExpectations(t *testing.T) {
	r := Report{Title: "T", Setting: "S", Partial: "half", Figures: []Figure{
		Figure{Name: "long name", Value: 1.23456, Unit: "s", Low: 1, High: 2}.Expect(1.5, "book"),
		{Name: "n", Value: 123456},
	}}
	var b strings.Builder
	if err := Write(&b, "text", &r); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"long name            1.2 s  95 %: 1.0 to 2.0\n  expected: book     1.5 s\n", "n                 123456\n", "interrupted: half\n",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing from\n%s", want, b.String())
		}
	}
	if err := Write(&b, "xml", &r); err == nil {
		t.Error("the unknown format xml was accepted")
	}
}

func TestUnmeasuredFiguresHaveNoValue(t *testing.T) {
	var none Sample
	r := Report{Name: "n", Title: "T", Setting: "S", Partial: "half", Figures: []Figure{none.Figure("time", "s").Expect(3, "book"), {Name: "n", Value: 2}}}
	for format, want := range map[string]string{
		"text": "time              not measured\n  expected: book  3 s\nn                 2\n",
		"csv":  "n,,time,,s,,,3,book,S,half,,,,,\nn,,n,2,,,,,,S,half,,,,,\n",
		"json": `"name": "time",` + "\n" + `      "value": null,` + "\n" + `      "unit": "s",`,
	} {
		var b strings.Builder
		if err := Write(&b, format, &r); err != nil || !strings.Contains(b.String(), want) {
			t.Errorf("%s: %v, %q is missing from\n%s", format, err, want, b.String())
		}
	}
	if text := page(t, &r); !strings.Contains(text, "<td>not measured<small>expected 3 s [1]</small></td>") {
		t.Errorf("the page does not show that the value is missing:\n%s", text)
	}
	b, err := json.Marshal(&r)
	if err != nil {
		t.Fatal(err)
	}
	var again Report
	if err := json.Unmarshal(b, &again); err != nil || again.Figures[0].Measured() || again.Figures[0].Source != "book" || again.Figures[1] != r.Figures[1] {
		t.Errorf("%v, read back as %+v", err, again.Figures)
	}
}
