package study

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"serf/sim/experiment/internal/harness"

	"serf/eventbus"
	"serf/membership"
	"serf/sim"
)

// hardeningFault describes the condition of the network and the hosts.
type hardeningFault struct {
	name   string // in names of figures and runs, which must not change
	text   string
	loss   float64
	stalls bool // hosts stall one at a time; see stallHosts
}

var hardeningFaults = []hardeningFault{
	{name: "clean", text: "no faults"},
	{name: "loss 1 %", text: "1 % loss", loss: 0.01},
	{name: "loss 5 %", text: "5 % loss", loss: 0.05},
	{name: "loss 20 %", text: "20 % loss", loss: 0.2},
	{name: "a host stands still", text: "1 % loss, stalls", loss: 0.01, stalls: true},
}

const (
	// Gossip about the initial state ends within hardeningWarmUp. In addition, each member probes
	// every other member once before the measurement.
	hardeningWarmUp = 10 * time.Second
	hardeningLimit  = time.Minute // longer times count as infinite
	stallInterval   = 4 * time.Second
	stallDuration   = 2500 * time.Millisecond
	hardeningEvents = 20
	eventInterval   = 250 * time.Millisecond
)

// hardeningTimes lists the measured times in seconds. A time is infinite if the event did not
// happen within hardeningLimit.
var hardeningTimes = [...]struct {
	name      string // in names of figures, which must not change
	key, text string
	of        statistic
}{
	{"crash until the first knows", "first_report", "crash to first report", median},
	{"crash until all know", "last_report", "crash to last report", median},
	{"event until all have heard it", "event_last", "event to last delivery", middleMean},
}

// hardeningRun is the result of one run, with one crash and several events.
type hardeningRun struct {
	times   [len(hardeningTimes)]float64
	hash    string
	effects []uint64 // by index of watchedRules
}

// hardeningCondition is a cluster size with a fault.
type hardeningCondition struct {
	nodes int
	fault hardeningFault
}

// String names the condition in names of figures and runs.
func (p *hardeningCondition) String() string {
	return fmt.Sprintf("%d members, %s", p.nodes, p.fault.name)
}

// text describes the condition to readers.
func (p *hardeningCondition) text() string {
	return fmt.Sprintf("%d members, %s", p.nodes, p.fault.text)
}

// run measures the delivery of events, and then the detection of a crash, in a cluster whose
// options are modified by change. All random choices depend only on the seed, not on change.
func (p *hardeningCondition) run(ctx context.Context, seed uint64, change func(*sim.Options)) (r hardeningRun, err error) {
	c := useSettings(ctx, membership.DefaultLAN())
	// Encryption makes packets larger, so the key ensures a realistic number of messages in each
	// packet.
	o := sim.Options{Seed: seed, Hosts: p.nodes, Cluster: &c, Direct: true, Shared: true, Key: harness.Key,
		Network: sim.Network{LatencyMin: 200 * time.Microsecond, LatencyMax: 800 * time.Microsecond}}
	if change != nil {
		change(&o)
	}
	w, err := sim.NewWorld(o)
	if err != nil {
		return r, err
	}
	if err := w.Assemble(); err != nil {
		return r, err
	}
	w.Network.Loss, w.Network.Resend = p.fault.loss, p.fault.loss > 0
	// Both runs of a pair must draw the same numbers from rng, so no draw may depend on what
	// happens in the cluster.
	rng := rand.New(rand.NewPCG(seed, 1))
	phase := func() time.Duration { return time.Duration(rng.Float64() * float64(time.Second)) }
	hosts := rng.Perm(p.nodes)
	victim := hosts[0]
	if p.fault.stalls {
		stallHosts(w, hosts[1:], rng.Uint64())
	}
	if err := harness.Advance(ctx, w, hardeningWarmUp+time.Duration(p.nodes)*c.Swim.ProbeInterval+phase()); err != nil {
		return r, err
	}
	events := &eventTimes{world: w, sent: make(map[string]time.Duration), received: make(map[string]int), nodes: p.nodes}
	events.send(hosts[1:], rng)
	if err := harness.Advance(ctx, w, hardeningEvents*eventInterval+phase()); err != nil {
		return r, err
	}
	r.effects = ruleEffects(w, victim) // the crash deletes its counters
	crash := p.watchCrash(w, victim, events)
	if err := harness.AdvanceUntil(ctx, w, hardeningLimit, 100*time.Millisecond, func() bool { return len(crash.reporters) == p.nodes-1 }); err != nil {
		return r, err
	}
	// The order is that of hardeningTimes.
	r.times = [...]float64{crash.first, crash.all, events.mean()}
	for i, n := range ruleEffects(w, hosts[1:]...) {
		r.effects[i] += n
	}
	r.hash = w.Hash()
	return r, nil
}

// stallHosts freezes a random host every stallInterval for stallDuration.
func stallHosts(w *sim.World, hosts []int, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 2))
	var next func()
	next = func() {
		w.Freeze(hosts[rng.IntN(len(hosts))], stallDuration)
		w.At(stallInterval, next)
	}
	w.At(stallInterval, next)
}

// eventTimes measures how long events take to reach all members.
type eventTimes struct {
	world    *sim.World
	nodes    int
	sent     map[string]time.Duration
	received map[string]int
	times    []float64 // seconds until an event reached all members, for each event that did
}

// send schedules events from random hosts. A host that is frozen does not send its event.
func (s *eventTimes) send(hosts []int, rng *rand.Rand) {
	w := s.world
	w.Observe = s.observe
	for i := range hardeningEvents {
		host, name := hosts[rng.IntN(len(hosts))], fmt.Sprintf("event-%d", i)
		w.At(time.Duration(i)*eventInterval, func() {
			s.sent[name] = w.Now()
			if w.Event(host, name, []byte("payload")) != nil {
				delete(s.sent, name)
			}
		})
	}
}

func (s *eventTimes) observe(_ int, e *membership.Effect) {
	name := harness.UserEvent(e)
	if name == "" {
		return
	}
	s.received[name]++
	if s.received[name] == s.nodes {
		s.times = append(s.times, (s.world.Now() - s.sent[name]).Seconds())
	}
}

// mean returns the mean without the slowest tenth of the events. Events that did not reach all
// members count as infinite.
func (s *eventTimes) mean() float64 {
	for len(s.times) < len(s.sent) {
		s.times = append(s.times, math.Inf(1))
	}
	if len(s.times) == 0 {
		return math.Inf(1)
	}
	slices.Sort(s.times)
	return middleMean(s.times)
}

// crashReports records which members detected a crash, and when.
type crashReports struct {
	reporters  map[int]bool
	first, all float64 // seconds until the first member and all members detected it
}

// watchCrash crashes the victim and records when the other members detect it. It continues to
// record event deliveries.
func (p *hardeningCondition) watchCrash(w *sim.World, victim int, events *eventTimes) *crashReports {
	at, c := w.Now(), &crashReports{reporters: make(map[int]bool), first: math.Inf(1), all: math.Inf(1)}
	w.Observe = func(host int, e *membership.Effect) {
		events.observe(host, e)
		if what, about := harness.MemberEvent(w, e); what != eventbus.MemberFailed || about != victim || c.reporters[host] {
			return
		}
		c.reporters[host] = true
		c.first = min(c.first, (w.Now() - at).Seconds())
		if len(c.reporters) == p.nodes-1 {
			c.all = (w.Now() - at).Seconds()
		}
	}
	w.Crash(victim)
	return c
}

// ruleEffects returns how often each watched rule had an effect, summed over those hosts that run.
func ruleEffects(w *sim.World, hosts ...int) []uint64 {
	counts := make([]uint64, len(watchedRules))
	for _, h := range hosts {
		stats, up := w.Stats(h)
		if !up {
			continue
		}
		for i := range watchedRules {
			counts[i] += watchedRules[i].effects(&stats)
		}
	}
	return counts
}
