package peers

import (
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"serf/sim/testutil"
)

func TestPermutationContainsEachNumberOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Uint32Range(1, 5000).Draw(t, "n")
		rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 1))
		var o Permutation
		o.Begin(n, rng)
		seen := make([]bool, o.len)
		for range o.len {
			i, ok := o.Next()
			if !ok || i >= o.len || seen[i] {
				t.Fatalf("got %d, %v after %d numbers below %d", i, ok, o.pos, o.len)
			}
			seen[i] = true
		}
		if _, ok := o.Next(); ok || o.len < n || (o.len >= 2*n && n > 1) {
			t.Fatalf("pass of %d over %d numbers does not end", o.len, n)
		}
	})
}

// Each number must be first about equally often; the bounds are more than six standard deviations
// wide.
func TestPermutationIsFair(t *testing.T) {
	for _, n := range []uint32{2, 4, 16, 64} {
		rng := rand.New(rand.NewPCG(5, 6))
		const passes = 20000
		count := make([]int, n)
		var o Permutation
		for range passes {
			o.Begin(n, rng)
			i, _ := o.Next()
			count[i]++
		}
		mean := passes / int(n)
		for i, c := range count {
			if c < mean*2/3 || c > mean*4/3 {
				t.Errorf("%d of %d came first %d times, want about %d", i, n, c, mean)
			}
		}
	}
}

func TestPermutationsDiffer(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	seen := map[[4]uint32]bool{}
	for range 100 {
		var o Permutation
		o.Begin(1000, rng)
		var first [4]uint32
		for i := range first {
			first[i], _ = o.Next()
		}
		seen[first] = true
	}
	if len(seen) < 99 {
		t.Errorf("got %d different beginnings of 100 passes", len(seen))
	}
}

func TestRoundOverNoNumbersEnds(t *testing.T) {
	var o Permutation
	o.Begin(0, rand.New(rand.NewPCG(1, 2)))
	_, first := o.Next()
	_, second := o.Next()
	testutil.Want(t, "numbers", [2]bool{first, second}, [2]bool{true, false})
}
