//go:build real

package calibrate

import (
	"math"
	"slices"
	"testing"
)

// distance returns the two-sample Kolmogorov-Smirnov distance: the largest difference between the
// empirical distribution functions. It is 0 for equal distributions, and 1 if the samples do not
// overlap or one is empty.
func distance(a, b []float64) float64 {
	if len(a) == 0 || len(b) == 0 {
		return 1
	}
	a, b = slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b))
	largest := 0.0
	for i, j := 0, 0; i < len(a) && j < len(b); {
		at := min(a[i], b[j])
		for i < len(a) && a[i] == at {
			i++
		}
		for j < len(b) && b[j] == at {
			j++
		}
		largest = max(largest, math.Abs(float64(i)/float64(len(a))-float64(j)/float64(len(b))))
	}
	return largest
}

// critical returns the distance that 5 % of independent samples of one distribution exceed. n and m
// are the sizes of the samples.
func critical(n, m int) float64 {
	if n == 0 || m == 0 {
		return 1
	}
	return 1.358 * math.Sqrt(float64(n+m)/(float64(n)*float64(m)))
}

func TestDistanceOfKnownSamples(t *testing.T) {
	for _, test := range []struct {
		a, b []float64
		want float64
	}{
		{[]float64{1, 2, 3, 4}, []float64{4, 3, 2, 1}, 0},
		{[]float64{1, 2}, []float64{3, 4}, 1},
		{[]float64{1, 2, 3, 4}, []float64{3, 4, 5, 6}, 0.5},
		{[]float64{1, 2, 2, 3}, []float64{1, 2, 3, 3}, 0.25},
		{[]float64{1}, []float64{0.5, 1.5}, 0.5},
		{[]float64{0, 0, 0}, []float64{0, 0, 1, 1}, 0.5},
		{nil, []float64{1}, 1},
	} {
		if got := distance(test.a, test.b); math.Abs(got-test.want) > 1e-12 {
			t.Errorf("%v and %v: %v, want %v", test.a, test.b, got, test.want)
		}
		if got := distance(test.b, test.a); math.Abs(got-test.want) > 1e-12 {
			t.Errorf("%v and %v: %v, want %v", test.b, test.a, got, test.want)
		}
	}
	if got := critical(100, 100); math.Abs(got-0.192) > 0.001 {
		t.Errorf("critical distance of 100 and 100: %v", got)
	}
}
