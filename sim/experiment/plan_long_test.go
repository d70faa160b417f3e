//go:build long

package experiment

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"serf/sim"
	"serf/sim/testutil"
)

// Gossip about false suspicions grows with the cluster. The plan simulates it at the rate of the
// full size, and its intervals contain what a simulation of that size finds.
func TestPlanIncludesTheLoadOfFalseSuspicions(t *testing.T) {
	p := Params{Nodes: 300, Seed: 1, For: 2 * time.Minute, Profile: "lan", Loss: 0.1, Latency: time.Millisecond, Formed: true}
	plan, idle := runScenario(t, Plan, p), runScenario(t, runIdle, p)
	load, found := figureByKey(plan, "packet_bytes"), figureByKey(idle, "packet_bytes").Value
	if !(load.Low <= 1.1*found && 0.9*found <= load.High) || load.High > 4*load.Low {
		t.Errorf("%v B/s planned (%v to %v), %v simulated", load.Value, load.Low, load.High, found)
	}
	if all := figureByKey(plan, "suspected"); !(all.Low <= figureByKey(idle, "suspected").High && figureByKey(idle, "suspected").Low <= all.High) {
		t.Errorf("%v suspicions per day planned (%v to %v), %v simulated", all.Value, all.Low, all.High, figureByKey(idle, "suspected").Value)
	}
}

// Scaled from 100 members, the hop between two zones was counted one and a half times.
func TestPlanMatchesEventsBetweenZones(t *testing.T) {
	t.Parallel()
	for _, zones := range []int{2, 10} {
		p := Params{Nodes: 1500, Seed: 1, For: 3 * time.Minute, Profile: "lan", Latency: time.Millisecond, Zones: zones, ZoneLatency: 75 * time.Millisecond, Formed: true}
		plan := runScenario(t, Plan, p)
		p.Seed++
		event := runScenario(t, runEvent, p)
		for _, key := range []string{"event_half", "event_p99"} {
			if planned, found := figureByKey(plan, key).Value, figureByKey(event, key).Value; !(math.Abs(planned/found-1) <= 0.25) {
				t.Errorf("%d zones, %s: %v planned, %v simulated", zones, key, planned, found)
			}
		}
	}
}

// A plan uses the seed of the full runs, so its figures must be equal to theirs. The trace gives an
// independent count of the false failures.
func TestPlanEqualsFullRunsInDrawnSettings(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 1))
	var settings [][]string
	for _, fault := range []string{
		"freeze hosts=%d for=20s every=30s", "freeze hosts=%d%% for=11s every=30s", "leave hosts=%d for=5s every=15s in-turn",
		"kill hosts=%d", "deaf hosts=%d for=20s", "one-way hosts=%d share=80%%", "power-off hosts=%d%%", "partition hosts=%d",
		"suspend hosts=%d", "crash hosts=%d for=10s every=20s",
	} {
		settings = append(settings, []string{
			"nodes", fmt.Sprint(101 + rng.IntN(200)), "for", "45s", "set", "push_pull_interval=9s", "loss", fmt.Sprintf("%d%%", rng.IntN(3)),
			"zones", fmt.Sprint(1 + rng.IntN(2)), "faults", fmt.Sprintf(fault, 1+rng.IntN(3)),
		})
	}
	for range 2 { // false failures without faults
		settings = append(settings, []string{"nodes", fmt.Sprint(101 + rng.IntN(30)), "loss", fmt.Sprintf("%d%%", 70+rng.IntN(10)), "for", "45s"})
	}
	for i, options := range settings {
		t.Run(strings.Join(options, " "), func(t *testing.T) {
			t.Parallel()
			p, err := withOptions(options...)
			testutil.Require(t, err)
			p.Seed += uint64(i)
			plan, full := runScenario(t, planWithoutCuts, p), runScenario(t, runEvent, p)
			failures := traceFalseFailures(&p)
			full.Figures = append(full.Figures, runScenario(t, runIdle, p).Figures...)
			full.Figures = append(full.Figures, Figure{Key: "failed", Value: countsPerDay(*failures, p.For)})
			for _, key := range unscalableKeys {
				planned, found := figureByKey(plan, key), figureByKey(full, key)
				if planned.Value != found.Value && (planned.Measured() || found.Measured()) {
					t.Errorf("%s: %v planned, %v simulated", key, planned.Value, found.Value)
				}
			}
		})
	}
}

// traceFalseFailures counts how often, in the next run of p, a running member becomes failed in one
// table while it is failed in no other.
func traceFalseFailures(p *Params) *int {
	count, down, failedIn := 0, make(map[string]bool), make(map[string]map[string]bool)
	p.Trace = func(c *sim.Change) {
		switch {
		case c.Event == "crash" || c.Event == "start":
			down[c.Hosts[0]] = c.Event == "crash"
		case c.New != "failed" || down[c.Member]:
			delete(failedIn[c.Member], c.Observer)
		case len(failedIn[c.Member]) == 0:
			count++
			failedIn[c.Member] = map[string]bool{c.Observer: true}
		default:
			failedIn[c.Member][c.Observer] = true
		}
	}
	return &count
}
