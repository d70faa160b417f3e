package experiment

import (
	"fmt"
	"math/rand/v2"
	"time"

	"serf/membership"
	"serf/sim"
)

// aftermathWatch is the time for which a trial continues after the last fault of its aftermath. It
// is long enough for the gossip of a resumed host to spread.
const aftermathWatch = 30 * time.Second

// A host that crashes between these times after two events has written the second event to its
// snapshot, but has not delivered the first one, which it still coalesces.
const (
	recorded  = 700 * time.Millisecond
	coalesced = 950 * time.Millisecond
)

// forgedUntil is when the messages of sim.FaultForge have spread.
const forgedUntil = 20 * time.Second

// movedMax is the maximum number of hosts that get new addresses. If all of 100 hosts moved within
// seconds, they would need ten minutes to find each other.
const movedMax = 30

// movedApart is the minimum time between these changes. An agent needs about half a second to
// announce its new address. It cannot reach members that have also changed theirs by then.
const movedApart = 600 * time.Millisecond

// drawAftermath draws the faults that occur after the members have agreed again. The network is
// healthy then, so stricter conditions apply than during the chaos, in which any message can be
// lost.
//
// The order and the number of the draws define the aftermath of each seed, so back is drawn even
// for the cases that do not use it. Another case changes the aftermath of most seeds: run make
// sim-ranges afterwards.
func drawAftermath(seed uint64, startups []sim.Startup) []sim.Fault {
	rng, hosts := rand.New(rand.NewPCG(seed, randomStream("after"))), len(startups)
	order := rng.Perm(hosts)
	first, others := order[:1], order[1:1+max(1, hosts/8)]
	back, snapshot := drawTime(rng, time.Second, 20*time.Second), startups[first[0]].Snapshot
	switch rng.IntN(8) {
	case 0, 1: // a member departs while another one is suspended
		departure := sim.Fault{Kind: sim.FaultDepart, At: drawTime(rng, 0, 5*time.Second), Hosts: others}
		list := []sim.Fault{{Kind: sim.FaultSuspend, For: drawTime(rng, 50*time.Second, 4*time.Minute), Hosts: first}}
		switch rng.IntN(3) {
		case 0:
			departure.Kind = sim.FaultKill
		case 1:
			departure.Kind = sim.FaultKill
			prune := sim.Fault{Kind: sim.FaultPrune, At: 30 * time.Second, Hosts: others, By: order[len(order)-1]}
			return append(list, departure, prune)
		}
		return append(list, departure)
	case 2: // a network is renumbered
		moved := order[:min(hosts, movedMax)]
		apart := drawTime(rng, time.Second, 20*time.Second) / time.Duration(len(moved))
		return []sim.Fault{{Kind: sim.FaultMove, Hosts: moved, Delay: max(apart, movedApart)}}
	case 3: // members join after forged Lamport times
		faults := []sim.Fault{{Kind: sim.FaultForge, Hosts: first}, {Kind: sim.FaultWipe, At: forgedUntil, For: back, Hosts: others}}
		if rng.IntN(2) == 0 { // the others do not receive the forged times
			faults = append([]sim.Fault{{Kind: sim.FaultPartition, For: forgedUntil, Hosts: first}}, faults...)
		}
		return faults
	case 4:
		if snapshot {
			return []sim.Fault{{Kind: sim.FaultAhead, For: back, Hosts: first}}
		}
		return []sim.Fault{{Kind: sim.FaultReturn, Hosts: first}}
	case 5: // a member crashes before it has delivered an event
		if snapshot {
			crash := sim.Fault{Kind: sim.FaultCrash, At: drawTime(rng, recorded, coalesced), For: back, Hosts: first}
			return []sim.Fault{{Kind: sim.FaultCoalesced, Hosts: others}, crash}
		}
		return []sim.Fault{{Kind: sim.FaultReturn, Hosts: others}}
	case 6:
		return []sim.Fault{{Kind: sim.FaultReturn, Hosts: others}}
	}
	return []sim.Fault{{Kind: sim.FaultRush, For: back, Hosts: first}}
}

// aftermath injects the faults of the aftermath and then starts a burst of events and queries.
func (t *trial) aftermath(bound time.Duration) {
	w := t.World
	var end time.Duration
	for i := range t.Aftermath {
		f := &t.Aftermath[i]
		w.At(f.At, func() { t.apply(*f) })
		end = max(end, f.At+f.For+time.Duration(len(f.Hosts))*f.Delay)
	}
	w.Run(end + aftermathWatch)
	t.settle(bound, "after the final changes")
	t.burst(bound)
}

// queryTimeout is the timeout of the queries in a burst.
const queryTimeout = 30 * time.Second

// burst makes all members send an event and a query at the same time. Every member must receive all
// events. One in a thousand acks for queries may be missing, because push/pulls do not repeat
// queries that gossip missed.
func (t *trial) burst(bound time.Duration) {
	w := t.World
	all := make([]int, w.Hosts())
	// before has the acks that host i has received from host by so far, at i*len(all)+by.
	before := make([]int, w.Hosts()*w.Hosts())
	for i := range all {
		all[i] = i
		for by := range all {
			before[i*len(all)+by] = w.Answered(i, by, true)
		}
	}
	burst := sim.Fault{Kind: sim.FaultEvents, Hosts: all}
	burst.Apply(&t.Operator)
	asked := make([]bool, len(all))
	for i := range all {
		asked[i] = w.Query(i, membership.QueryParams{Name: "burst", Ack: true, Timeout: queryTimeout}) == nil && !w.Leaving(i)
	}
	w.Run(queryTimeout)
	t.settle(bound, "of a burst of events")
	want, missing, example := 0, 0, ""
	for i := range all {
		for by := range all {
			if !asked[i] || !asked[by] {
				continue
			}
			want++
			if w.Answered(i, by, true) == before[i*len(all)+by] {
				missing++
				example = fmt.Sprintf("%s received no ack from %s", w.Name(i), w.Name(by))
			}
		}
	}
	if missing > 1+want/1000 {
		w.Break("queries-reach-all", fmt.Errorf("%d of %d acks are missing: %s", missing, want, example))
	}
}
