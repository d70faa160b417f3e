//go:build long

package experiment

import (
	"math"
	"testing"
	"time"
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
