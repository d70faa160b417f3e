package experiment

import (
	_ "embed"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"serf/sim/experiment/internal/report"
)

// Ranges has the reference distribution of each value that checkups and small trials measure, by
// kind of run and name. It is measured by running unchanged code many times; see ranges.txt.
//
// A value that is missing was always 0. All calculations use the logarithm of 1 + value, so that a
// few extreme runs do not hide a change of the others.
//
// Random trials are compared with measured ranges. Testing only that members eventually agree would
// not reveal that the protocol had become slow or noisy. Limits chosen by hand rather than measured
// are too loose to catch this kind of regression.
type Ranges map[string]*kindRanges

type kindRanges struct {
	runs   int
	values map[string]reference
}

// reference is the distribution of one value: limits that one run in a hundred exceeds, and the
// mean and standard deviation of the logarithms, in which values beyond the limits count as the
// limit.
type reference struct{ low, high, mean, deviation float64 }

//go:embed ranges.txt
var rangesText string

// limitShare is the share of runs below, and above, the limits of a reference.
const limitShare = 0.005

// sampled has the measured values of runs, by kind.
type sampled map[string]*kindSample

type kindSample struct {
	runs   int
	values map[string]*report.Sample // without zeros
}

// add adds the measured values of a run.
func (s sampled) add(kind string, measured map[string]float64) {
	k := s[kind]
	if k == nil {
		k = &kindSample{values: make(map[string]*report.Sample)}
		s[kind] = k
	}
	k.runs++
	for name, v := range measured { //order-free: each goes to its own sample
		if k.values[name] == nil {
			k.values[name] = new(report.Sample)
		}
		k.values[name].Add(v)
	}
}

// ranges returns the distributions of the measured values.
func (s sampled) ranges() Ranges {
	r := make(Ranges)
	for kind, k := range s {
		r[kind] = &kindRanges{runs: k.runs, values: make(map[string]reference)}
		for name, values := range k.values {
			all := report.Sample{Values: append(make([]float64, k.runs-len(values.Values)), values.Values...)}
			ref := reference{low: all.Quantile(limitShare), high: all.Quantile(1 - limitShare)}
			ref.mean, ref.deviation = ref.summary(values.Values, k.runs)
			r[kind].values[name] = ref
		}
	}
	return r
}

// summary returns the mean and standard deviation of the logarithms. values has no zeros.
func (r *reference) summary(values []float64, runs int) (mean, deviation float64) {
	zero := r.log(0)
	sum, squares := zero*float64(runs-len(values)), zero*zero*float64(runs-len(values))
	for _, v := range values {
		l := r.log(v)
		sum, squares = sum+l, squares+l*l
	}
	mean = sum / float64(runs)
	return mean, math.Sqrt(max(0, squares/float64(runs)-mean*mean))
}

// log returns the logarithm of a value within the limits.
func (r *reference) log(v float64) float64 { return math.Log1p(max(0, min(max(v, r.low), r.high))) }

// Deviation is a value that differs from its reference in too many runs.
type Deviation struct {
	Kind, Name     string
	Runs           int
	Mean, Expected float64
	Low, High      float64 // the reference range of a single run
	Outside        int     // runs outside that range
	strength       float64
}

// String describes the deviation in one line.
func (d *Deviation) String() string {
	return fmt.Sprintf("%s: %s is %s on average, expected %s; outside %s to %s in %d of %d runs",
		d.Kind, d.Name, report.Short(d.Mean), report.Short(d.Expected), report.Short(d.Low), report.Short(d.High), d.Outside, d.Runs)
}

// Limits for the comparison with the references. Each run compares about 2,000 values, and none may
// differ by chance in 10,000 trials.
const (
	runsMin = 20 // with fewer runs, nothing is compared
	// tolerance is the relative change of a mean that is not reported.
	tolerance = 0.1
	// significance is the number of standard errors for samples of runsMin. It falls to
	// significanceMany for runsMany and more.
	significance, significanceMany, runsMany = 14, 8, 100
	// outsideMin and outsideShare are the minimum number and share of runs outside the limits.
	outsideMin, outsideShare = 8, 0.15
	// rounding is more than the relative error of the numbers in ranges.txt.
	rounding = 0.001
)

// deviations compares the sample with the references. The most significant deviation comes first.
func (s sampled) deviations(r Ranges) (list []Deviation) {
	for _, kind := range slices.Sorted(maps.Keys(s)) {
		k, expected := s[kind], r[kind]
		if k.runs < runsMin || expected == nil {
			continue
		}
		names := maps.Clone(expected.values)
		for name := range k.values { //order-free: adds to a set
			names[name] = expected.values[name]
		}
		for _, name := range slices.Sorted(maps.Keys(names)) {
			if d, deviates := k.compare(name, names[name], expected.runs); deviates {
				d.Kind = kind
				list = append(list, d)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Deviation) int { return int(math.Copysign(1, b.strength-a.strength)) })
	return list
}

func (k *kindSample) compare(name string, ref reference, runs int) (d Deviation, deviates bool) {
	var values []float64
	if s := k.values[name]; s != nil {
		values = s.Values
	}
	d = Deviation{Name: name, Runs: k.runs, Expected: math.Expm1(ref.mean), Low: ref.low, High: ref.high}
	wide := reference{low: 0, high: math.Inf(1)}
	mean, _ := wide.summary(values, k.runs)
	d.Mean = math.Expm1(mean)
	margin := 0.05*(ref.high-ref.low) + rounding*ref.high
	outside := func(v float64) bool { return v < ref.low-margin || v > ref.high+margin }
	for _, v := range values {
		if outside(v) {
			d.Outside++
		}
	}
	if outside(0) {
		d.Outside += k.runs - len(values)
	}
	if n := float64(d.Outside); d.Outside >= outsideMin && n >= outsideShare*float64(k.runs) {
		d.strength = n
		return d, true
	}
	mean, _ = ref.summary(values, k.runs)
	difference := math.Abs(mean - ref.mean)
	limit := significanceMany + (significance-significanceMany)*max(0, float64(runsMany-k.runs)/float64(runsMany-runsMin))
	d.strength = difference / (ref.deviation*math.Sqrt(1/float64(k.runs)+1/float64(runs)) + 1e-9)
	return d, difference > tolerance && d.strength > limit
}

// write writes the ranges as a table with a column for each kind.
func (r Ranges) write(w io.Writer) error {
	kinds := slices.Sorted(maps.Keys(r))
	names := make(map[string]bool)
	fmt.Fprint(w, "runs")
	for _, kind := range kinds {
		fmt.Fprintf(w, "\t%s %d", kind, r[kind].runs)
		for name := range r[kind].values { //order-free: adds to a set
			names[name] = true
		}
	}
	fmt.Fprintln(w)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		fmt.Fprint(w, name)
		for _, kind := range kinds {
			if v, measured := r[kind].values[name]; measured {
				fmt.Fprintf(w, "\t%.4g %.4g %.4g %.3g", v.low, v.high, v.mean, v.deviation)
			} else {
				fmt.Fprint(w, "\t-")
			}
		}
		if _, err := fmt.Fprintln(w); err != nil {
			return err
		}
	}
	return nil
}

// parseRanges reads what write has written. Lines that start with # are comments.
func parseRanges(text string) (Ranges, error) {
	r := make(Ranges)
	var kinds []string
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if strings.HasPrefix(line, "#") || line == "" {
			continue
		}
		cells := strings.Split(line, "\t")
		if kinds == nil {
			for _, cell := range cells[1:] {
				kind, runs, _ := strings.Cut(cell, " ")
				n, err := strconv.Atoi(runs)
				if err != nil {
					return nil, fmt.Errorf("experiment: ranges: %q: %w", cell, err)
				}
				kinds = append(kinds, kind)
				r[kind] = &kindRanges{runs: n, values: make(map[string]reference)}
			}
			continue
		}
		for i, cell := range cells[1:] {
			if cell == "-" || i >= len(kinds) {
				continue
			}
			var v reference
			if _, err := fmt.Sscan(cell, &v.low, &v.high, &v.mean, &v.deviation); err != nil {
				return nil, fmt.Errorf("experiment: ranges: %s: %q: %w", cells[0], cell, err)
			}
			r[kinds[i]].values[cells[0]] = v
		}
	}
	return r, nil
}
