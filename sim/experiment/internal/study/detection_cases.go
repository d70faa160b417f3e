package study

import (
	"context"
	"math/rand/v2"
	"time"

	"serf/sim/experiment/internal/harness"

	"serf/eventbus"
	"serf/membership"
	"serf/sim"
)

// detectionCase is a fault during which no agent stops for long, so that no member should be
// reported as failed.
type detectionCase struct {
	name    string // in names of figures and runs, which must not change
	nodes   int
	victims int           // hosts that are affected at the same time
	every   time.Duration // between two faults; default: detectionPause
	profile string        // default: lan
	mixed   bool          // every other member behaves like HashiCorp Serf
	// loss and refused are the shares of lost packets and refused streams.
	loss, refused float64
	// fault affects some hosts. If it is nil, only the network is faulty, and the case takes hours.
	fault func(p *sim.Operator, hosts []int)
	// reported means that the detection reports the affected members on purpose.
	reported bool
}

// detectionPause is long enough for members to agree after a false failure.
const detectionPause = 30 * time.Second

var detectionCases = []detectionCase{
	{name: "host silent for 4 s", nodes: 60, victims: 1, fault: suspend(4 * time.Second)},
	{name: "host silent for 6 s", nodes: 60, victims: 1, fault: suspend(6 * time.Second)},
	{name: "host silent for 7 s", nodes: 60, victims: 1, fault: suspend(7 * time.Second)},
	{name: "process stalled for 8 s", nodes: 60, victims: 1, fault: stall(8 * time.Second)},
	{name: "30 % loss", nodes: 30, loss: 0.3},
	{name: "25 % loss, all streams refused", nodes: 30, loss: 0.25, refused: 1},
	{name: "24 of 60 cut off for 5 s by a firewall that rejects", nodes: 60, victims: 24, fault: reject(5 * time.Second)},
	{name: "30 of 60 agents restarted together, down for 5 s", nodes: 60, victims: 30, fault: restart(5 * time.Second)},
	{name: "agent down for 2 s", nodes: 60, victims: 1, fault: restart(2 * time.Second)},
	{name: "agent down for 2.5 s", nodes: 60, victims: 1, fault: restart(2500 * time.Millisecond)},
	{name: "agent down for 3 s", nodes: 60, victims: 1, fault: restart(3 * time.Second)},
	{name: "agent down for 4 s", nodes: 60, victims: 1, fault: restart(4 * time.Second), reported: true},

	{name: "one cut off for 2.5 s by a firewall that rejects", nodes: 60, victims: 1, fault: reject(2500 * time.Millisecond)},
	{name: "one cut off for 5 s by a firewall that rejects", nodes: 60, victims: 1, fault: reject(5 * time.Second), reported: true},
	{name: "half HashiCorp Serf: host silent for 6 s", nodes: 60, victims: 1, mixed: true, fault: suspend(6 * time.Second)},
	{name: "half HashiCorp Serf: agent down for 2.5 s", nodes: 60, victims: 1, mixed: true, fault: restart(2500 * time.Millisecond)},
	{name: "profile wan: host silent for 20 s", nodes: 60, victims: 1, profile: "wan", every: 2 * time.Minute, fault: suspend(20 * time.Second)},
	{name: "profile wan: agent down for 2.5 s", nodes: 60, victims: 1, profile: "wan", every: 2 * time.Minute, fault: restart(2500 * time.Millisecond)},
	{name: "profile local: host silent for 4 s", nodes: 60, victims: 1, profile: "local", fault: suspend(4 * time.Second)},
	{name: "profile local: agent down for 2.5 s", nodes: 60, victims: 1, profile: "local", fault: restart(2500 * time.Millisecond)},
}

func suspend(d time.Duration) func(*sim.Operator, []int) {
	return func(p *sim.Operator, hosts []int) {
		for _, i := range hosts {
			p.World.Suspend(i, d)
		}
	}
}

func stall(d time.Duration) func(*sim.Operator, []int) {
	return func(p *sim.Operator, hosts []int) {
		for _, i := range hosts {
			p.World.Freeze(i, d)
		}
	}
}

func restart(d time.Duration) func(*sim.Operator, []int) {
	return func(p *sim.Operator, hosts []int) {
		for _, i := range hosts {
			p.World.Crash(i)
			p.World.At(d, func() { p.Start(i) })
		}
	}
}

func reject(d time.Duration) func(*sim.Operator, []int) {
	return func(p *sim.Operator, hosts []int) {
		w := p.World
		others := w.Others(hosts)
		for _, r := range []*sim.Rule{{From: hosts, To: others, Cut: true, Reject: true}, {From: others, To: hosts, Cut: true, Reject: true}} {
			w.AddRule(r)
			w.At(d, func() { w.RemoveRule(r) })
		}
	}
}

// falseFailures counts members that were reported as failed without having stopped for long.
type falseFailures struct {
	on     bool
	Failed int  `json:"failed"`
	Of     int  `json:"of"` // affected members, or hours
	Done   bool `json:"done"`
}

// lossRunsPerHour is the number of runs of other cases that cost as much as an hour of packet loss.
const lossRunsPerHour = 20

func (f *falseFailures) run(ctx context.Context, c *detectionCase, seed uint64, runs int) error {
	o := sim.Options{Seed: seed, Hosts: c.nodes}
	if c.mixed {
		reference := variants[len(variants)-1].config(flavourReference)
		o.ClusterOf = func(host int) *membership.Config {
			if host%2 == 0 {
				return nil
			}
			return &reference
		}
	}
	profile, every := c.profile, c.every
	if profile == "" {
		profile = "lan"
	}
	if every == 0 {
		every = detectionPause
	}
	w, err := detectionCluster(ctx, o, profile, f.on)
	if err != nil {
		return err
	}
	f.count(w)
	w.Network.Loss, w.Network.Refuse, w.Network.Resend = c.loss, c.refused, c.loss > 0
	if c.fault == nil {
		f.Of = max(1, runs/lossRunsPerHour)
		err = harness.Advance(ctx, w, time.Duration(f.Of)*time.Hour)
		f.Done = err == nil
		return err
	}
	p, rng := &sim.Operator{World: w}, rand.New(rand.NewPCG(seed, 1))
	for range max(1, runs/c.victims) {
		c.fault(p, rng.Perm(c.nodes)[:c.victims])
		f.Of += c.victims
		if err := harness.Advance(ctx, w, every); err != nil {
			return err
		}
	}
	f.Done = true
	return p.Err
}

// count counts reports. Those about the same member within half of detectionPause count as one.
func (f *falseFailures) count(w *sim.World) {
	last := make(map[int]time.Duration)
	w.Observe = func(_ int, e *membership.Effect) {
		what, about := harness.MemberEvent(w, e)
		if what != eventbus.MemberFailed {
			return
		}
		if at, before := last[about]; !before || w.Now()-at > detectionPause/2 {
			f.Failed++
		}
		last[about] = w.Now()
	}
}
