package sim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"serf/sim/testutil"
)

var (
	splitSeed  = flag.Uint64("split.seed", 1, "first seed of TestLastValueOfSplitsWithWrongClocks")
	splitSeeds = flag.Uint64("split.seeds", 12, "number of its seeds")
)

// clockFault makes the clocks of a cluster wrong. It is called before a split, and during it.
type clockFault func(w *World, rng *rand.Rand, isFirst bool)

func within(rng *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(2*d))) - d
}

func offsets(d time.Duration) clockFault {
	return func(w *World, rng *rand.Rand, isFirst bool) {
		for i := 0; isFirst && i < w.Hosts(); i++ {
			w.StepClock(i, within(rng, d))
		}
	}
}

var clockFaults = []struct {
	name  string
	apply clockFault
}{
	{"within 50 ms", offsets(25 * time.Millisecond)},
	{"up to 3 s wrong", offsets(3 * time.Second)},
	{"up to an hour wrong", offsets(time.Hour)},
	{"steps of up to 20 s", func(w *World, rng *rand.Rand, _ bool) {
		w.StepClock(rng.IntN(w.Hosts()), within(rng, 20*time.Second))
	}},
	{"paused virtual machines", func(w *World, rng *rand.Rand, _ bool) {
		host, d := rng.IntN(w.Hosts()), time.Second+within(rng, time.Second)
		w.Suspend(host, d)
		w.Run(d)
		w.StepClock(host, -d)
	}},
	{"one ten years ahead", func(w *World, rng *rand.Rand, isFirst bool) {
		if isFirst {
			w.StepClock(rng.IntN(w.Hosts()), 10*365*24*time.Hour)
		}
	}},
}

// split sets a value on each side of a split, and returns the values that each host has run. The
// last one is "new".
func split(t *testing.T, seed uint64, fault clockFault) [][]string {
	rng := rand.New(rand.NewPCG(seed, 0))
	w := newWorld(t, Options{Seed: seed, Hosts: 6, Network: lan, Direct: true})
	form(t, w)
	got := deploys(w)
	fault(w, rng, true)
	w.Run(20 * time.Second)
	side := 1 + rng.IntN(w.Hosts()-1)
	w.Partition(rng.Perm(side)...)
	senders := []int{rng.IntN(side), side + rng.IntN(w.Hosts()-side)}
	if rng.IntN(2) == 0 {
		slices.Reverse(senders)
	}
	for i, value := range []string{"old", "new"} {
		for k := range rng.IntN(4) { // each side counts its own Lamport times
			testutil.Require(t, w.Event(senders[i], "other", fmt.Append(nil, k)))
		}
		testutil.Require(t, w.Deploy(senders[i], "deploy", value))
		fault(w, rng, false)
		w.Run(time.Second + time.Duration(rng.Int64N(int64(30*time.Second))>>rng.IntN(5)))
	}
	w.Heal()
	w.Run(3 * time.Minute)
	return got
}

// With right clocks, all hosts end with the newer value. With wrong ones, they at least run it.
func TestLastValueOfSplitsWithWrongClocks(t *testing.T) {
	for i, fault := range clockFaults {
		stale := 0
		for seed := *splitSeed; seed < *splitSeed+*splitSeeds; seed++ {
			got := split(t, seed, fault.apply)
			endsOld := slices.ContainsFunc(got, func(values []string) bool { return values[len(values)-1] == "old" })
			lacksNew := slices.ContainsFunc(got, func(values []string) bool { return !slices.Contains(values, "new") })
			if endsOld {
				stale++
			}
			if lacksNew || (endsOld && i == 0) {
				t.Errorf("clocks %s, seed %d: the hosts have run %v", fault.name, seed, got)
			}
		}
		t.Logf("clocks %s: %d of %d splits leave a host with the old value", fault.name, stale, *splitSeeds)
	}
}
