package report

import (
	"encoding/json"
	"math"
	"slices"
)

// Sample holds measured values.
type Sample struct{ Values []float64 }

// MarshalJSON implements json.Marshaler. Infinite values, which stand for events that never
// happened, become null.
func (s Sample) MarshalJSON() ([]byte, error) {
	list := make([]*float64, len(s.Values))
	for i := range s.Values {
		if !math.IsInf(s.Values[i], 1) {
			list[i] = &s.Values[i]
		}
	}
	return json.Marshal(list)
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Sample) UnmarshalJSON(b []byte) error {
	var list []*float64
	if err := json.Unmarshal(b, &list); err != nil {
		return err
	}
	s.Values = nil
	for _, v := range list {
		if v == nil {
			s.Add(math.Inf(1))
		} else {
			s.Add(*v)
		}
	}
	return nil
}

func (s *Sample) Add(v float64) { s.Values = append(s.Values, v) }

// Reach adds the time at which the share q of the given number of members had received an update.
// times has the sorted times of all members that received it. If these are too few, reach adds
// nothing.
func (s *Sample) Reach(times []float64, q float64, of int) {
	if n := int(math.Ceil(q * float64(of))); n > 0 && n <= len(times) {
		s.Add(times[n-1])
	}
}

// Mean returns NaN if there are no values.
func (s *Sample) Mean() float64 {
	sum := 0.0
	for _, v := range s.Values {
		sum += v
	}
	return sum / float64(len(s.Values))
}

// Deviation returns the standard deviation.
func (s *Sample) Deviation() float64 {
	n := len(s.Values)
	if n < 2 {
		return 0
	}
	m, sum := s.Mean(), 0.0
	for _, v := range s.Values {
		sum += (v - m) * (v - m)
	}
	return math.Sqrt(sum / float64(n-1))
}

// Quantile returns the quantile q, or NaN if there are no values.
func (s *Sample) Quantile(q float64) float64 {
	if len(s.Values) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(s.Values))
	const rounding = 1e-9 // of q
	return sorted[max(0, int(math.Ceil((q-rounding)*float64(len(sorted))))-1)]
}

// NineInTen returns the 90th percentile. It is not measured with fewer than ten values, because
// their maximum is probably too small.
func (s *Sample) NineInTen(name, unit string) Figure {
	f := Figure{Name: name, Value: math.NaN(), Unit: unit}
	if len(s.Values) >= 10 {
		f.Value = s.Quantile(0.9)
	}
	return f
}

// NineInTenBounds returns two values between which the 90th percentile lies with a probability of
// at least 95 %, whatever the distribution. The values must be independent. It returns false for
// fewer than 36 values, because even their maximum is too often below that percentile.
func (s *Sample) NineInTenBounds() (low, high float64, ok bool) {
	const q, tail = 0.9, 0.025
	sorted, n := slices.Sorted(slices.Values(s.Values)), float64(len(s.Values))
	logFactorial := func(x float64) float64 {
		v, _ := math.Lgamma(x + 1)
		return v
	}
	// The number of values below the percentile has a binomial distribution. atMost is the
	// probability that the percentile is below v.
	atMost := 0.0
	for i, v := range sorted {
		k := float64(i)
		atMost += math.Exp(logFactorial(n) - logFactorial(k) - logFactorial(n-k) + k*math.Log(q) + (n-k)*math.Log(1-q))
		if atMost <= tail {
			low = v
		}
		if atMost >= 1-tail {
			return low, v, true
		}
	}
	return 0, 0, false
}

// Figure returns the mean with its 95 % confidence interval. If no value is negative, the lower
// bound is at least 0.
func (s *Sample) Figure(name, unit string) Figure {
	m := s.Mean()
	f := Figure{Name: name, Value: m, Unit: unit}
	if n := len(s.Values); n > 1 {
		half := Student(n-1) * s.Deviation() / math.Sqrt(float64(n))
		f.Low, f.High = m-half, m+half
		if slices.Min(s.Values) >= 0 {
			f.Low = max(0, f.Low)
		}
	}
	return f
}

// SlowestFigure returns the mean of times that depend on the slowest members, without an interval.
//
// With packet loss, one event in a hundred may miss a member, which then waits a hundred times
// longer. Most runs see no such event, and their interval would be far below the true mean. Only
// several seeds can give one.
func (s *Sample) SlowestFigure(name, unit string) Figure {
	return Figure{Name: name, Value: s.Mean(), Unit: unit}
}

// distributionMax is the maximum number of values that a report keeps for one quantity.
const distributionMax = 500

// Distribution returns the values as a Distribution. of is the number of possible values.
func (s *Sample) Distribution(name, unit string, of int) Distribution {
	sorted := slices.Sorted(slices.Values(s.Values))
	d := Distribution{Name: name, Unit: unit, Count: len(sorted), Of: max(of, len(sorted)), Values: sorted}
	if n := len(sorted); n > distributionMax {
		d.Values = make([]float64, distributionMax)
		for i := range d.Values {
			d.Values[i] = sorted[i*(n-1)/(distributionMax-1)]
		}
	}
	return d
}

// Student returns the 0.975 quantile of Student's t-distribution, accurate to 1 %.
func Student(degrees int) float64 {
	switch degrees {
	case 1:
		return 12.71
	case 2: // three seeds or runs
		return 4.303
	}
	d := float64(degrees)
	return 1.96 + 2.37/d + 2.8/(d*d) + 2.6/(d*d*d)
}
