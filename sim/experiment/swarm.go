package experiment

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"serf/sim/experiment/internal/harness"
	"serf/sim/experiment/internal/report"

	"serf/sim"
)

// Swarm runs many random trials. Each random seed stands for several runs: one Trial with up to
// HostsMax hosts, smallTrials in small clusters, and checkupsPerSeed checkups.
type Swarm struct {
	// From and To are the first and the last random seed.
	From, To uint64
	// Hosts, unless 0, is the number of hosts in each trial. There is then one trial for each seed,
	// and no checkup.
	Hosts int
	// Only selects faults of each trial by their numbers, unless it is nil; see Trial.Select.
	Only []int
	// Workers is the number of concurrent trials.
	Workers int
	// Done, if not nil, is called after each trial, in any order. Calls are never concurrent.
	Done func(o *Outcome)
	// Trace, if not nil, receives the changes of all trials; see sim.World.Trace. It is useful for
	// a single trial.
	Trace func(*sim.Change)
	// Deviated, if not nil, is called with the deviations from the reference ranges.
	Deviated func([]Deviation)
}

const (
	// smallTrials and checkupsPerSeed are chosen so that half of the time goes to small clusters.
	// They find more errors per second.
	smallTrials     = 9
	checkupsPerSeed = 3
	// seedsPerSmall is the number of seeds that are reserved for the small trials of each seed.
	// Their seeds are small numbers, so that replay commands stay short.
	seedsPerSmall = 1000
)

// SwarmResult summarizes the runs of a Swarm.
type SwarmResult struct {
	Trials     int
	Checkups   int
	Failed     []Outcome   // sorted by seed
	Deviations []Deviation // the most significant one first
	Faults     map[string]int
	Counts     sim.Counts
	Virtual    time.Duration // virtual time of all trials together
	// SlowestCalm is the longest time from the last fault to agreement. ShareOfBound is the largest
	// share of Outcome.Bound that this took. Both cover only trials without a violation.
	SlowestCalm  time.Duration
	ShareOfBound float64

	calm report.Sample // seconds from the last fault to agreement
}

// swarmRun is a Swarm in progress.
type swarmRun struct {
	*Swarm
	SwarmResult
	// mu guards SwarmResult, err and sampled while workers run. Hold it to call add, fail and
	// finish, which also keeps the calls of Done apart. compared needs no lock, because InParallel
	// returns only after its workers.
	mu      sync.Mutex
	err     error
	ranges  Ranges
	sampled sampled
}

// Run runs the trials until all are done or ctx is cancelled. It returns an error if a simulated
// cluster cannot be created, which is a bug in this package.
func (s *Swarm) Run(ctx context.Context) (SwarmResult, error) {
	r := &swarmRun{Swarm: s, Faults: make(map[string]int), sampled: make(sampled)}
	if s.Hosts == 0 {
		if r.ranges, r.err = parseRanges(rangesText); r.err != nil {
			return r.SwarmResult, r.err
		}
		r.runSmall(ctx)
	}
	harness.InParallel(ctx, s.Workers, s.seeds(), func(i int) { r.trial(DrawTrial(s.From+uint64(i), s.Hosts)) })
	return r.SwarmResult, r.err
}

// seeds returns the number of random seeds, at most math.MaxInt32.
func (s *Swarm) seeds() int { return int(min(s.To-s.From, math.MaxInt32-1)) + 1 }

// Trials returns the number of trials, without checkups.
func (s *Swarm) Trials() int {
	if s.Hosts == 0 {
		return s.seeds() * (1 + smallTrials)
	}
	return s.seeds()
}

// smallTrial returns the small trial with this number.
func (s *Swarm) smallTrial(i int) Trial {
	seed := (s.From+uint64(i/smallTrials))*seedsPerSmall + uint64(i%smallTrials)
	rng := rand.New(rand.NewPCG(seed, randomStream("hosts")))
	return DrawTrial(seed, hostsSmallMin+rng.IntN(hostsSmallMax-hostsSmallMin+1))
}

// runSmall runs what is compared with the reference ranges.
func (r *swarmRun) runSmall(ctx context.Context) {
	r.compared(ctx, checkupsPerSeed, r.checkup)
	r.compared(ctx, smallTrials, func(i int) { r.trial(r.smallTrial(i)) })
}

// measureRanges returns the reference ranges of the present code, from this number of checkups of
// each kind and eight times as many small trials. It uses other random seeds than CI.
func measureRanges(ctx context.Context, runs, workers int) (Ranges, []Outcome, error) {
	const first = 1 << 20
	s := &Swarm{From: first, To: first + uint64(runs), Workers: workers}
	r := &swarmRun{Swarm: s, Faults: make(map[string]int), sampled: make(sampled)}
	kinds := len(checkupKinds)
	harness.InParallel(ctx, workers, runs*kinds, func(i int) { r.checkupOf(checkupKinds[i%kinds], first+uint64(i/kinds)) })
	harness.InParallel(ctx, workers, 8*runs, func(i int) { r.trial(s.smallTrial(i)) })
	return r.sampled.ranges(), r.Failed, r.err
}

// comparedFirst is the number of runs after which the values are first compared with the reference
// ranges. They are compared again after twice as many, and so on.
const comparedFirst = 40

// compared runs do perSeed times for each seed. It stops at the first deviation.
func (r *swarmRun) compared(ctx context.Context, perSeed int, do func(i int)) {
	total := perSeed * r.seeds()
	for from, to := 0, comparedFirst; from < total && len(r.Deviations) == 0 && ctx.Err() == nil; from, to = to, 2*to {
		to = min(to, total)
		harness.InParallel(ctx, r.Workers, to-from, func(i int) { do(from + i) })
		if ctx.Err() != nil {
			return
		}
		r.Deviations = r.sampled.deviations(r.ranges)
		if len(r.Deviations) > 0 && r.Deviated != nil {
			r.Deviated(r.Deviations)
		}
	}
}

func (r *swarmRun) checkup(i int) {
	number := r.From*checkupsPerSeed + uint64(i)
	r.checkupOf(checkupTurn(number), number)
}

func (r *swarmRun) checkupOf(kind checkupKind, number uint64) {
	measured, violation, err := runCheckup(kind, number)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fail(err, number)
	r.Checkups++
	if violation == nil {
		r.sampled.add(kind.String(), measured)
		return
	}
	r.finish(&Outcome{Trial: Trial{Seed: number, Hosts: kind.Hosts, Profile: kind.Profile, checkup: true}, Violation: violation})
}

func (r *swarmRun) trial(t Trial) {
	if r.Only != nil {
		t.Select(r.Only)
	}
	t.trace = r.Trace
	out, err := t.Run()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fail(err, t.Seed)
	r.add(&out)
	if out.Violation == nil && t.Hosts <= hostsSmallMax && !t.hardships.addsTraffic() {
		r.sampled.add("small-trial", out.measured)
	}
	r.finish(&out)
}

func (r *swarmRun) fail(err error, seed uint64) {
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("experiment: seed %d: %w", seed, err)
	}
}

func (r *swarmRun) finish(o *Outcome) {
	if o.Violation != nil {
		r.Failed = append(r.Failed, *o)
		slices.SortFunc(r.Failed, func(a, b Outcome) int { return cmp.Compare(a.Trial.Seed, b.Trial.Seed) })
	}
	if r.Done != nil {
		r.Done(o)
	}
}

func (r *SwarmResult) add(o *Outcome) {
	r.Trials++
	r.Counts.Add(&o.Counts)
	r.Virtual += o.Virtual
	for i := range o.Trial.Faults {
		r.Faults[o.Trial.Faults[i].Kind.String()]++
	}
	if o.Violation != nil {
		return
	}
	r.calm.Add(o.Calm.Seconds())
	r.SlowestCalm = max(r.SlowestCalm, o.Calm)
	r.ShareOfBound = max(r.ShareOfBound, float64(o.Calm)/float64(o.Bound))
}
