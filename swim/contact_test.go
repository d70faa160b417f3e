package swim

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

// In a small cluster, a crash is suspected sooner than with probes in random order.
func TestStalestMemberIsProbedFirst(t *testing.T) {
	first := func(stalest bool) (total, longest time.Duration) {
		for seed := range uint64(200) {
			w := newWorld(t)
			w.seed = 1000 * seed
			actors := w.cluster(5, func(c *Config) { c.ProbeStalest = stalest })
			w.run(10*time.Second + time.Duration(seed)*17*time.Millisecond)
			victim := actors[1+seed%4]
			victim.stopped = true
			died := w.now
			count := testutil.LoopLimit(t, 100_000)
			for detected := false; !detected; {
				count()
				w.run(10 * time.Millisecond)
				for _, a := range actors {
					detected = detected || (a != victim && statusOfMember(a.Node, victim.name) == Suspect)
				}
			}
			total += w.now.Sub(died)
			longest = max(longest, w.now.Sub(died))
		}
		return total / 200, longest
	}
	mean, longest := first(true)
	meanRandom, longestRandom := first(false)
	t.Logf("first suspicion after %v on average, %v at most; in random order after %v and %v", mean, longest, meanRandom, longestRandom)
	if mean >= meanRandom || longest >= longestRandom {
		t.Errorf("first suspicion after %v on average, %v at most, in random order after %v and %v", mean, longest, meanRandom, longestRandom)
	}
}

func TestStalestProbesAllMembers(t *testing.T) {
	w := newWorld(t)
	actors := w.cluster(6, nil)
	a := actors[0]
	probed := make(map[string]int)
	for range 60 {
		mark := a.Stats().Probes
		for count := testutil.LoopLimit(t, 100_000); a.Stats().Probes == mark; count() {
			w.run(time.Millisecond)
		}
		probed[a.lastProbe().Info().Name]++
	}
	for _, o := range actors[1:] {
		if n := probed[o.name]; n < 3 {
			t.Errorf("%s was probed %d times of 60, want some", o.name, n)
		}
	}
}

// Only probes measure round-trip times, so each member is probed regularly, even if it sends often.
func TestAllOfFewAreProbedOften(t *testing.T) {
	for _, size := range []int{3, 5, 10} {
		for seed := range uint64(10) {
			w := newWorld(t)
			w.seed = 1000 * seed
			actors := w.cluster(size, nil)
			rounds := 2*time.Duration(size-1)*time.Second + 2*time.Second
			probed := map[string]int64{}
			for range 20 {
				for end := w.now.Add(rounds); w.step(end); {
					for _, a := range actors {
						if p, open := a.probes.Last(); open {
							probed[a.name+p.Info().Name] = p.Start()
						}
					}
				}
				for _, a := range actors {
					for _, o := range actors {
						if ago := time.Duration(a.env.Now() - probed[a.name+o.name]); a != o && ago > rounds {
							t.Fatalf("seed %d: %s of %d has not probed %s for %v, want %v at most", seed, a.name, size, o.name, ago, rounds)
						}
					}
				}
			}
		}
	}
}

// A suspect has always the oldest contact, but is probed only once in a round.
func TestSuspectIsProbedOnceInARound(t *testing.T) {
	for seed := range uint64(20) {
		w := newWorld(t)
		w.seed = 1000 * seed
		actors := w.cluster(5, nil)
		a, victim := actors[0], actors[3]
		w.run(20*time.Second + time.Duration(seed)*37*time.Millisecond)
		victim.stopped = true
		for count := testutil.LoopLimit(t, 100_000); statusOfMember(a.Node, victim.name) != Suspect; count() {
			w.run(time.Millisecond)
		}
		again, probes := 0, a.Stats().Probes
		for count := testutil.LoopLimit(t, 100_000); statusOfMember(a.Node, victim.name) == Suspect; count() {
			w.run(time.Millisecond)
			if s := a.Stats().Probes; s != probes && a.lastProbe().Info().Name == victim.name {
				again++
			}
			probes = a.Stats().Probes
		}
		if again > 1 {
			t.Errorf("seed %d: the suspect was probed %d times within a round of 4, want 1 at most", seed, again)
		}
	}
}
