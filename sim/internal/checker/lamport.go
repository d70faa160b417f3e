package checker

import (
	"fmt"
	"math"
	"time"

	"serf/eventbus/lamport"
)

// lamportMonotone checks that no Lamport clock runs backwards, neither during a run nor after a
// restart with a snapshot, and that none gets near its maximum.
//
// After forged Lamport times, a clock may be set back to the time of its cluster, by about
// lamport.AheadMax or more.
type lamportMonotone struct {
	clocks map[int]Clocks // by host
	forged bool
}

func newLamportMonotone() *lamportMonotone { return &lamportMonotone{clocks: make(map[int]Clocks)} }

func (*lamportMonotone) Name() string { return "lamport-monotone" }

// lamportEnd is far above any clock value that a real cluster can reach.
const lamportEnd = math.MaxUint64 / 2

func (c *lamportMonotone) See(s *Sight) error {
	var before Clocks
	switch s.Kind {
	case SawForge:
		c.forged = true
		return nil
	case SawStart:
		before = s.Floor
	case SawClocks:
		before = c.clocks[s.Host]
	default:
		return nil
	}
	c.clocks[s.Host] = s.Clocks
	for _, clock := range []struct {
		name    string
		was, is uint64
	}{
		{"member", before.Member, s.Clocks.Member},
		{"event", before.Event, s.Clocks.Event},
		{"query", before.Query, s.Clocks.Query},
	} {
		if clock.is < clock.was && !(c.forged && clock.was-clock.is > lamport.AheadMax/2) {
			return fmt.Errorf("the %s clock of n%05d went backwards from %d to %d", clock.name, s.Host, clock.was, clock.is)
		}
		if clock.is > lamportEnd {
			return fmt.Errorf("the %s clock of n%05d jumped to %d", clock.name, s.Host, clock.is)
		}
	}
	return nil
}

// clocksMeet checks that the Lamport clocks of all members are close enough for each member to
// accept the messages of all others. Clocks that forged times have moved apart can come just within
// lamport.AheadMax by chance, while the queries of one side are still far too old for the other.
type clocksMeet struct{}

func (clocksMeet) Name() string { return "clocks-meet" }

func (clocksMeet) See(*Sight) error { return nil }

func (clocksMeet) Settled(cluster Cluster, _ time.Duration) error {
	var least, most Clocks
	first := true
	for i := range cluster.Hosts() {
		if !cluster.Host(i).stays() {
			continue
		}
		c := cluster.Clocks(i)
		if first {
			least, most, first = c, c, false
		}
		least = Clocks{min(least.Member, c.Member), min(least.Event, c.Event), min(least.Query, c.Query)}
		most = Clocks{max(most.Member, c.Member), max(most.Event, c.Event), max(most.Query, c.Query)}
	}
	if forgedApart(most.Member, least.Member) || forgedApart(most.Event, least.Event) || forgedApart(most.Query, least.Query) {
		return fmt.Errorf("the clocks are between %+v and %+v", least, most)
	}
	return nil
}
