package experiment

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"serf/sim/experiment/internal/report"
)

// The figures do not include traffic from forming the cluster.
func TestLoadExcludesFormingTheCluster(t *testing.T) {
	p := Params{Nodes: 100, Seed: 1, For: 100 * time.Second, Profile: "lan", Latency: time.Millisecond}
	formed := runScenario(t, runIdle, p)
	p.Formed = true
	established := runScenario(t, runIdle, p)
	// Only about three push/pulls take place.
	for name, within := range map[string]float64{"in packets": 0.01, "in streams": 0.5} {
		if a, b := report.Find(formed, name).Value, report.Find(established, name).Value; !(math.Abs(a/b-1) < within) {
			t.Errorf("%s: %v B/s in a newly formed cluster, %v in an established one", name, a, b)
		}
	}
}

// Push/pulls run in bursts, so their traffic is averaged over whole intervals.
func TestStreamsAreMeasuredOverWholePushPullIntervals(t *testing.T) {
	// The run takes one push/pull interval.
	p := Params{Nodes: 40, Seed: 1, For: time.Minute, Profile: "lan", Latency: time.Millisecond, Formed: true}
	round := report.Find(runScenario(t, runIdle, p), "in streams")
	p.For = 100 * time.Second
	if more := report.Find(runScenario(t, runIdle, p), "in streams"); round.Value == 0 || more.Value != round.Value {
		t.Errorf("%v B/s over one interval, %v over a longer time", round.Value, more.Value)
	}
	p.For = 50 * time.Second
	if less := report.Find(runScenario(t, runIdle, p), "in streams"); less.Measured() {
		t.Errorf("%v B/s over less than an interval, want no value", less.Value)
	}
}

// Each member probes one other member per second and cannot suspect more. Gossip about a suspicion
// must not count as another suspicion.
func TestEachSuspicionIsCountedOnce(t *testing.T) {
	r := runScenario(t, runIdle, Params{Nodes: 20, Seed: 1, For: 5 * time.Minute, Profile: "lan", Loss: 0.4, Latency: time.Millisecond})
	if f := report.Find(r, "suspected"); f.Value == 0 || f.Value > 20*24*3600 {
		t.Errorf("%v suspicions per day", f.Value)
	}
}

func TestInterruptedIdleRunKeepsWholePushPullIntervals(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	p := Params{Nodes: 40, Seed: 1, For: time.Hour, Profile: "lan", Latency: time.Millisecond, Formed: true}
	p.Progress = func(now Progress) {
		if now.Done > 0.1 {
			stop()
		}
	}
	r, err := runIdle(ctx, p)
	if err != nil || r.Partial == "" || !(report.Find(r, "in streams").Value > 0) {
		t.Errorf("%v, %q, %+v", err, r.Partial, report.Find(r, "in streams"))
	}
}

// A report of a run that was interrupted before the first event has no times and can still be
// written.
func TestInterruptedRunHasNoTimes(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	p := Params{Nodes: 8, Seed: 1, For: time.Minute, Profile: "lan", Latency: time.Millisecond, Formed: true}
	for _, s := range append(Scenarios(), Scenario{Name: "plan", Run: Plan}) {
		r, err := s.Run(ctx, p)
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		if err := WriteReports(&b, "json", r); err != nil || r.Partial == "" {
			t.Errorf("%s: partial %q, %v", s.Name, r.Partial, err)
		}
		for _, f := range r.Figures {
			if f.Measured() && f.Value > 0 && f.Unit == "s" && f.Name != noAgreement && f.Key != "partition_bound" && f.Key != "silent_report" {
				t.Errorf("%s: %s: %v s", s.Name, f.Name, f.Value)
			}
		}
	}
}

func TestSuspicionsOfStoppedAgentsStillCount(t *testing.T) {
	suspected := func(faults string) float64 {
		return figureByKey(runWithOptions(t, idleScenario, "nodes", "5", "faults", faults), "suspected").Value
	}
	if got, want := suspected("freeze; kill hosts=5 at=50s"), suspected("freeze"); got != want || want == 0 {
		t.Errorf("%v suspicions a day if all agents stop afterwards, and otherwise %v", got, want)
	}
}

func TestFaultyMembersAreNotCalledHealthy(t *testing.T) {
	for _, s := range []Scenario{idleScenario, {Name: "plan", Run: Plan}} {
		calm, faulty := runWithOptions(t, s, "nodes", "3"), runWithOptions(t, s, "nodes", "3", "faults", "freeze")
		calm.Notes = nil
		for _, reports := range [][]*Report{{faulty}, Compare(calm, faulty, "faults=freeze")} {
			var text strings.Builder
			if err := WriteReports(&text, "text", reports...); err != nil || strings.Contains(text.String(), "healthy") {
				t.Errorf("%s: %v\n%s", s.Name, err, &text)
			}
		}
	}
}
