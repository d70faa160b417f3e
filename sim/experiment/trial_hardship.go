package experiment

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"serf/sim"
)

// hardships are conditions that a minority of the trials have during their faults, and until the
// members agree again. They use separate random sources, so that the faults of a seed do not
// change.
type hardships struct {
	stepping bool // wall clocks step forward and back
	equal    bool // hosts send events with the same name and payload
	large    bool // many events do not fit into a packet
	values   bool // hosts write shared values, until the end of the trial
	// history, unless 0, is the number of events that are sent before the faults. One host then has
	// a slow link, on which its state needs slowShare of the stream timeout.
	history   int
	slowHost  int
	slowShare float64
}

const (
	// stepGap and equalGap are the mean times between two steps or equal events, in probe
	// intervals.
	stepGap  = 20
	equalGap = 4
	// stepMin and stepMax are the limits for the size of a step.
	stepMin = 500 * time.Millisecond
	stepMax = time.Hour

	historyEventsMin  = 100
	historyEventsMax  = 400
	historyEventBytes = 240
	historyEventGap   = 10 * time.Millisecond
	// historyRounds is the number of gossip intervals after which no event of such a burst is
	// queued. Until then, gossip can make them newer than the checkers allow.
	historyRounds = 50
	// storedEventBytes is the size of such an event in a push/pull.
	storedEventBytes = historyEventBytes + 60
	// slowShareMax leaves room for a state in each direction, and for other traffic.
	slowShareMax = 0.3
	// slowRateMin is the least number of bits per second, at which gossip still fits.
	slowRateMin = 128e3
)

// drawHardships draws the hardships of a trial. The slow link is that of a host that restarts, if
// there is one.
func drawHardships(seed uint64, hosts int, faults []sim.Fault) hardships {
	rng := rand.New(rand.NewPCG(seed, randomStream("hardship")))
	// The order of the draws from rng defines the hardships of each seed. Give a new hardship its
	// own randomStream, and add it to addsTraffic if it sends anything.
	h := hardships{stepping: rng.IntN(4) == 0, equal: rng.IntN(8) == 0}
	h.large = rand.New(rand.NewPCG(seed, randomStream("large"))).IntN(5) == 0
	h.values = rand.New(rand.NewPCG(seed, randomStream("values"))).IntN(4) == 0
	if rng.IntN(8) > 0 || hosts > hostsSmallMax {
		return h
	}
	h.history = historyEventsMin + rng.IntN(historyEventsMax-historyEventsMin)
	h.slowShare, h.slowHost = slowShareMax*(1+rng.Float64())/2, rng.IntN(hosts)
	restarts := func(f sim.Fault) bool {
		return f.Kind == sim.FaultCrash || f.Kind == sim.FaultWipe || f.Kind == sim.FaultLeave
	}
	if i := slices.IndexFunc(faults, restarts); i >= 0 {
		h.slowHost = faults[i].Hosts[0]
	}
	return h
}

// addsTraffic reports whether the values of the trial cannot be compared with Ranges.
func (h *hardships) addsTraffic() bool { return h.equal || h.large || h.values || h.history > 0 }

// String describes each hardship after a comma.
func (h *hardships) String() (s string) {
	if h.stepping {
		s += ", stepping clocks"
	}
	if h.equal {
		s += ", equal events"
	}
	if h.large {
		s += ", large events"
	}
	if h.values {
		s += ", shared values"
	}
	if h.history > 0 {
		s += fmt.Sprintf(", slow link at host %d with %d events", h.slowHost, h.history)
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
	// The history comes first, because it advances the simulation. The link becomes slow only after
	// gossip about the history has ended.
	if h.history > 0 {
		for k := range h.history {
			_ = w.Event(k%w.Hosts(), fmt.Sprint("history-", k), make([]byte, historyEventBytes))
			w.Run(historyEventGap)
		}
		w.Run(historyRounds * cfg.GossipInterval)
		bits := float64(8 * h.history * storedEventBytes)
		w.Throttle(h.slowHost, max(slowRateMin, bits/(h.slowShare*cfg.StreamTimeout.Seconds())))
	}
	if h.stepping {
		repeat(stepGap, func(host int) {
			size := float64(stepMin) * math.Pow(float64(stepMax/stepMin), rng.Float64()*rng.Float64())
			w.StepClock(host, time.Duration(size).Round(time.Millisecond)*time.Duration(1-2*rng.IntN(2)))
		})
	}
	if h.equal {
		// The hosts may be down or busy.
		repeat(equalGap, func(host int) {
			_, _ = w.EqualEvent(host), w.EqualEvent(rng.IntN(w.Hosts()))
			_ = w.PingSelf(host)
		})
	}
	return func() {
		ended = true
		w.Throttle(h.slowHost, 0)
	}
}
