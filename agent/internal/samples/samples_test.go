package samples

import (
	"maps"
	"testing"
	"time"
)

func TestValuesBeforeTheFirstTakeAreIgnored(t *testing.T) {
	var s Set
	s.Add("size", 1)
	s.AddSince("time", time.Now())
	s.Take(func(name string, _ float64, _ int) { t.Errorf("got a value of %s", name) })
}

func TestBurstIsBoundedButKeepsItsCount(t *testing.T) {
	var s Set
	s.Take(nil)
	for _, n := range []int{1, valuesMax, valuesMax + 1, 2 * valuesMax, 1000} {
		for range n {
			s.Add("burst", 7)
		}
		s.Add("rare", 3)
		values, sums := 0, make(map[string]int)
		s.Take(func(name string, v float64, weight int) {
			values++
			sums[name] += int(v) * weight
		})
		wantValues, wantSums := min(n, valuesMax)+1, map[string]int{"burst": 7 * n, "rare": 3}
		if values != wantValues || !maps.Equal(sums, wantSums) {
			t.Errorf("got %d values with the sums %v, want %d with %v", values, sums, wantValues, wantSums)
		}
	}
}
