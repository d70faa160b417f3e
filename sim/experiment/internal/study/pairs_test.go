package study

import (
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
)

func TestVerdictsOnPairs(t *testing.T) {
	for _, test := range []struct {
		name   string
		runs   int
		factor float64 // slowdown with the feature on
		noise  float64 // independent variation of each side
		want   string
	}{
		{"no difference", 10, 1, 0, "not slower"},
		{"10 % slower, little noise", 200, 1.1, 0.01, "SLOWER"},
		{"10 % faster, little noise", 200, 0.9, 0.01, "faster"},
		{"1 % slower, little noise", 200, 1.01, 0.001, "not slower"},
		{"few pairs, much noise", 10, 1, 0.5, "undecided"},
	} {
		rng := rand.New(rand.NewPCG(1, 1))
		var p pairs
		for range test.runs {
			shared := 5 + rng.Float64()
			p.add(shared*(1+test.noise*rng.Float64()), shared*(1+test.noise*rng.Float64())*test.factor)
		}
		r := p.ratio(median, rng)
		if got := r.verdict(); got != test.want {
			t.Errorf("%s: %v is %q, want %q", test.name, &r, got, test.want)
		}
		if r.low > r.value || r.top < r.value {
			t.Errorf("%s: %v is outside its interval", test.name, &r)
		}
	}
}

func TestInfiniteMediansAreUndecided(t *testing.T) {
	p := pairs{off: []float64{1, math.Inf(1), math.Inf(1)}, on: []float64{2, math.Inf(1), math.Inf(1)}}
	r := p.ratio(median, rand.New(rand.NewPCG(1, 1)))
	if got := r.verdict(); got != "undecided" {
		t.Errorf("%v is %q, want undecided", &r, got)
	}
}

func TestMiddleMeanOmitsTheSlowestTenth(t *testing.T) {
	if got := middleMean([]float64{1, 1, 1, 1, 1, 2, 2, 2, 2, 100}); got != 13.0/9 {
		t.Errorf("%v, want %v", got, 13.0/9)
	}
	if got := middleMean([]float64{3}); got != 3 {
		t.Errorf("%v of one value, want 3", got)
	}
}

func TestSamplesSurviveJSON(t *testing.T) {
	want := pairs{off: []float64{1.0 / 3, math.Inf(1), 0}, on: []float64{2, 3, math.Inf(1)}}
	b, err := want.MarshalJSON()
	var got pairs
	if err == nil {
		err = got.UnmarshalJSON(b)
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v became %v, %v", want, got, err)
	}
}
