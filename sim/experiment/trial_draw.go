package experiment

import (
	"math/rand/v2"
	"time"

	"serf/sim"
)

// drawFault draws a fault that ends before end.
func drawFault(rng *rand.Rand, hosts int, end time.Duration) sim.Fault {
	f := sim.Fault{Kind: sim.FaultKind(rng.IntN(int(sim.FaultBlock))), Share: rng.Float64(), Delay: drawTime(rng, time.Millisecond, time.Second)}
	f.At = drawTime(rng, 0, end)
	f.For = min(drawTime(rng, 500*time.Millisecond, end/2), end-f.At)
	few, many := 1+rng.IntN(max(1, hosts/10)), 1+rng.IntN(max(1, hosts/2))
	n := few
	switch f.Kind {
	case sim.FaultPartition:
		n = many
	case sim.FaultKill, sim.FaultSlow:
		n = 1 + few/4
	case sim.FaultOneWay, sim.FaultDeaf, sim.FaultFreeze:
		n = 1 + few/2
	}
	switch f.Kind {
	case sim.FaultSlow:
		f.Delay /= 50
	case sim.FaultLate:
		// This fault uses the delay as it was drawn.
	default:
		f.Delay = 0
	}
	if f.Kind != sim.FaultLossy {
		f.Share = 0
	}
	f.Hosts = rng.Perm(hosts)[:n]
	return f
}

// blockMax is the maximum duration of a block in a trial. A blocked host sends its packets late by
// up to this time, and the invariants accept late messages only for resurrectionGrace.
const blockMax = 15 * time.Second

// drawBlocks turns some freezes into blocks. It uses a separate random source, so that the other
// faults of a seed do not change.
func drawBlocks(seed uint64, faults []sim.Fault) {
	rng := rand.New(rand.NewPCG(seed, randomStream("block")))
	for i := range faults {
		if f := &faults[i]; rng.IntN(2) == 0 && f.Kind == sim.FaultFreeze {
			f.Kind, f.For = sim.FaultBlock, min(f.For, blockMax)
		}
	}
}

// forcedAfter is the maximum time between the start of a fault and a force-leave of its hosts.
const forcedAfter = 30 * time.Second

// drawForced draws force-leaves, some for hosts with faults, as operators would do, and some for
// random hosts. Half of the trials have none. It uses a separate random source, like drawBlocks.
func drawForced(seed uint64, hosts int, faults []sim.Fault, end time.Duration) (forced []sim.Fault) {
	rng := rand.New(rand.NewPCG(seed, randomStream("force")))
	if rng.IntN(2) == 0 {
		return nil
	}
	add := func(from time.Duration, targets []int) {
		f := sim.Fault{Kind: sim.FaultForce, At: min(end, drawTime(rng, from, from+forcedAfter)), Hosts: targets, By: rng.IntN(hosts)}
		if rng.IntN(3) == 0 {
			f.Kind = sim.FaultPrune
		}
		forced = append(forced, f)
	}
	for i := range faults {
		if f := &faults[i]; rng.IntN(2) == 0 {
			add(f.At, f.Hosts[:1+rng.IntN(min(3, len(f.Hosts)))])
		}
	}
	for range rng.IntN(4) {
		add(drawTime(rng, 0, end), []int{rng.IntN(hosts)})
	}
	return forced
}

// drawStartups draws the settings of each host. In some trials all hosts have a setting, or none.
// With seeds, all have join addresses.
func drawStartups(seed uint64, hosts int, seeds bool) []sim.Startup {
	rng := rand.New(rand.NewPCG(seed, randomStream("startup")))
	share := func() float64 { return []float64{0, 0.5, 0.5, 1}[rng.IntN(4)] }
	snapshot, retryJoin, replay := share(), share(), share()/2
	list := make([]sim.Startup, hosts)
	for i := range list {
		list[i] = sim.Startup{Snapshot: rng.Float64() < snapshot, RetryJoin: rng.Float64() < retryJoin || seeds, Replay: rng.Float64() < replay}
	}
	return list
}

func drawTime(rng *rand.Rand, from, to time.Duration) time.Duration {
	d := from + time.Duration(rng.Float64()*float64(max(0, to-from)))
	return d.Round(time.Millisecond)
}
