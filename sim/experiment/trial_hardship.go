package experiment

import (
	"math"
	"math/rand/v2"
	"time"

	"serf/sim"
)

// hardships are conditions that a minority of the trials have during their faults, and until the
// members agree again. They use separate random sources, so that the faults of a seed do not
// change.
type hardships struct {
	stepping bool // wall clocks step forward and back
	equal    bool // hosts send events with the same name and payload
}

const (
	// stepGap and equalGap are the mean times between two steps or equal events, in probe
	// intervals.
	stepGap  = 20
	equalGap = 4
	// stepMin and stepMax are the limits for the size of a step.
	stepMin = 500 * time.Millisecond
	stepMax = time.Hour
)

// drawHardships draws the hardships of a trial.
func drawHardships(seed uint64) hardships {
	rng := rand.New(rand.NewPCG(seed, randomStream("hardship")))
	h := hardships{stepping: rng.IntN(4) == 0, equal: rng.IntN(8) == 0}
	return h
}

// addsTraffic reports whether the values of the trial cannot be compared with Ranges.
func (h *hardships) addsTraffic() bool { return h.equal }

// String describes each hardship after a comma.
func (h *hardships) String() (s string) {
	if h.stepping {
		s += ", stepping clocks"
	}
	if h.equal {
		s += ", equal events"
	}
	return s
}

// begin starts the hardships in a cluster that has formed, and returns a function that ends them.
func (h *hardships) begin(w *sim.World, seed uint64) (end func()) {
	rng, cfg, ended := rand.New(rand.NewPCG(seed, randomStream("hardships"))), w.Config().Swim, false
	var repeat func(gap int, do func(host int))
	repeat = func(gap int, do func(host int)) {
		w.At(drawTime(rng, 0, 2*time.Duration(gap)*cfg.ProbeInterval), func() {
			if !ended {
				do(rng.IntN(w.Hosts()))
				repeat(gap, do)
			}
		})
	}
	if h.stepping {
		repeat(stepGap, func(host int) {
			size := float64(stepMin) * math.Pow(float64(stepMax/stepMin), rng.Float64()*rng.Float64())
			w.StepClock(host, time.Duration(size).Round(time.Millisecond)*time.Duration(1-2*rng.IntN(2)))
		})
	}
	if h.equal {
		repeat(equalGap, func(host int) { _ = w.EqualEvent(host) }) // it may be down or busy
	}
	return func() {
		ended = true
	}
}
