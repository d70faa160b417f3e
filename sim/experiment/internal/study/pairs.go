package study

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"serf/sim/experiment/internal/report"
)

// pairs holds values that were measured twice with equal seeds: with a feature off and on.
type pairs struct{ off, on []float64 }

// MarshalJSON implements json.Marshaler.
func (p pairs) MarshalJSON() ([]byte, error) {
	return json.Marshal([2]report.Sample{{Values: p.off}, {Values: p.on}})
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *pairs) UnmarshalJSON(b []byte) error {
	var both [2]report.Sample
	err := json.Unmarshal(b, &both)
	p.off, p.on = both[0].Values, both[1].Values
	return err
}

func (p *pairs) add(off, on float64) { p.off, p.on = append(p.off, off), append(p.on, on) }

// statistic computes one number from sorted values.
type statistic func(sorted []float64) float64

func median(sorted []float64) float64 { return quantileOf(sorted, 0.5) }

// quantileOf returns the quantile q of sorted values.
func quantileOf(sorted []float64, q float64) float64 {
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}

// middleMean returns the mean without the slowest tenth of the values. For values in steps, such as
// gossip rounds, it varies less than the median, which jumps from one step to the next.
func middleMean(sorted []float64) float64 {
	sum, n := 0.0, max(1, len(sorted)*9/10)
	for _, v := range sorted[:n] {
		sum += v
	}
	return sum / float64(n)
}

// ratio compares a statistic with the feature on to the same statistic with the feature off.
type ratio struct {
	off, on float64 // the statistic
	// value is on/off. low and top are the bounds of its 95 % confidence interval.
	value, low, top float64
}

// bootstrapSamples is the number of bootstrap samples for a confidence interval.
const bootstrapSamples = 1000

// equal reports whether the feature made no difference to any pair.
func (p *pairs) equal() bool { return slices.Equal(p.off, p.on) }

// ratio compares a statistic of both sides. The confidence interval comes from a paired bootstrap:
// it draws whole pairs with replacement, so that variation common to both sides does not widen the
// interval.
func (p *pairs) ratio(of statistic, rng *rand.Rand) ratio {
	a, b := slices.Sorted(slices.Values(p.off)), slices.Sorted(slices.Values(p.on))
	r := ratio{off: of(a), on: of(b)}
	r.value, r.low, r.top = r.on/r.off, 1, 1
	if p.equal() {
		return r
	}
	drawn := make([]float64, bootstrapSamples)
	for i := range drawn {
		for k := range a {
			one := rng.IntN(len(p.off))
			a[k], b[k] = p.off[one], p.on[one]
		}
		slices.Sort(a)
		slices.Sort(b)
		drawn[i] = of(b) / of(a)
	}
	slices.Sort(drawn)
	r.low, r.top = drawn[bootstrapSamples*25/1000], drawn[bootstrapSamples*975/1000-1]
	return r
}

// slowdownMax is the largest relative slowdown that still counts as "not slower".
const slowdownMax = 0.02

// verdict states whether the feature slows the cluster down.
func (r *ratio) verdict() string {
	switch {
	case math.IsNaN(r.value):
		return "undecided"
	case r.top < 1-slowdownMax:
		return "faster"
	case r.top <= 1+slowdownMax:
		return "not slower"
	case r.low > 1+slowdownMax:
		return "SLOWER"
	}
	return "undecided"
}

func (r *ratio) String() string { return fmt.Sprintf("%.3f (%.3f to %.3f)", r.value, r.low, r.top) }
