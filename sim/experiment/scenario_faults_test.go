package experiment

import (
	"bytes"
	"testing"
	"time"

	"serf/sim/experiment/internal/report"

	"serf/sim/testutil"
)

// The time to agreement starts when the last fault ends, however long the measurement takes.
func TestAgreementIsMeasuredFromTheEndOfTheLastFault(t *testing.T) {
	var first float64
	for _, measured := range []time.Duration{10 * time.Second, 15 * time.Second, 16 * time.Second, 3 * time.Minute} {
		r := runWithFaults(t, "freeze hosts=30% for=15s", Params{Seed: 1, For: measured, Formed: true})
		f := report.Find(r, "from the last fault until all agree")
		if first == 0 {
			first = f.Value
		}
		if !(f.Value > 0) || f.Value != first {
			t.Errorf("measured for %v: %v s until all agree, want %v s as with other durations", measured, f.Value, first)
		}
	}
}

// The report counts hosts, not only how often members report them.
func TestFaultsCountTheHostsThatWereReported(t *testing.T) {
	testutil.Long(t)
	for _, c := range []struct {
		nodes int
		hosts string
		want  float64
	}{{10, "1", 1}, {200, "20%", 40}} {
		p := Params{Nodes: c.nodes, Seed: 1, For: time.Minute, Profile: "lan", Latency: time.Millisecond, Formed: true}
		var err error
		if p.Faults, err = ParseFaults("freeze for=30s hosts=" + c.hosts); err != nil {
			t.Fatal(err)
		}
		r := runScenario(t, runFaults, p)
		if affected, failed := figureByKey(r, "affected"), figureByKey(r, "failed_members"); affected.Value != c.want || failed.Value != c.want {
			t.Errorf("%v of %d members are affected, %v of them reported as failed, want %v", affected.Value, c.nodes, failed.Value, c.want)
		}
		if longest, reports := figureByKey(r, "failed_longest").Value, figureByKey(r, "reports_affected").Value; !(longest > 1 && longest < 30) || reports < c.want*float64(c.nodes-1)/2 {
			t.Errorf("of %d members, one is reported as failed for %v s, and there are %v reports", c.nodes, longest, reports)
		}
	}
}

// Restarted members receive leave intents about members that they do not know yet.
func TestRollingRestartOfSharedMembersEnds(t *testing.T) {
	r := runWithOptions(t, faultsScenario, "nodes", "50", "for", "6s", "faults", "leave hosts=5 for=1s every=1s")
	if f := figureByKey(r, "agreement"); f.Name == noAgreement || f.Value > 15 {
		t.Errorf("%s %v s; %q", f.Text, f.Value, r.Notes)
	}
}

// Without reconnects, the sides of a partition never agree.
func TestDisagreementIsMeasuredUntilTheEndOfTheRun(t *testing.T) {
	r := runWithOptions(t, faultsScenario, "nodes", "4", "for", "1s", "set", "reconnect_interval=0s", "faults", "partition hosts=2 for=3m")
	if f := figureByKey(r, "agreement"); f.Name != noAgreement || f.Value < 60 {
		t.Errorf("%s %v s, want a disagreement of minutes", f.Text, f.Value)
	}
}

// figureByKey returns the figure with the given key, or an empty one.
func figureByKey(r *Report, key string) Figure {
	for _, f := range r.Figures {
		if f.Key == key {
			return f
		}
	}
	return Figure{}
}

func TestFrozenMemberDelaysOnlyTheLastReportOfAll(t *testing.T) {
	const text = `{"scenario": "faults", "nodes": 10, "for": "40s", "faults": "power-off for=40s; freeze hosts=3 for=30s"}`
	_, reports, err := Summarize(bytes.NewReader(runSweep(t, text)))
	if err != nil {
		t.Fatal(err)
	}
	healthy, all := figureByKey(reports[0], "stopped_last_healthy_report").Value, figureByKey(reports[0], "stopped_last_report").Value
	if !(healthy < 25 && all >= 30) {
		t.Errorf("the last healthy member reports after %v s and the last of all after %v s, want before and after the freeze of 30 s", healthy, all)
	}
}

// These faults have no duration, and no member has noticed them when the shorter runs end.
func TestAgreementWaitsForAnUnnoticedFault(t *testing.T) {
	for _, faults := range []string{"kill", "kill hosts=3", "kill at=1s", "tags; kill at=1s"} {
		agreement := func(measured string) float64 {
			r := runWithOptions(t, faultsScenario, "nodes", "10", "for", measured, "faults", faults)
			return figureByKey(r, "agreement").Value
		}
		want := agreement("1m")
		for _, measured := range []string{"1100ms", "3s"} {
			if got := agreement(measured); got != want || got < 3 {
				t.Errorf("%s for %s: agreement after %v s, want %v s as in a longer run, and at least 3 s", faults, measured, got, want)
			}
		}
	}
}

func TestLongestFailureIsNotTheSumOfRepeatedOnes(t *testing.T) {
	r := runWithOptions(t, faultsScenario, "nodes", "10", "for", "4m", "faults", "partition for=20s every=1m same")
	if s := figureByKey(r, "failed_longest").Value; s < 10 || s > 25 {
		t.Errorf("the longest failure lasts %v s, want about as long as one partition of 20 s", s)
	}
}

// An agent that has stopped never reports that a member is alive again, and a member that has
// stopped is rightly listed as failed.
func TestLongestFailureEndsWhenAnAgentStops(t *testing.T) {
	for _, faults := range []string{
		"partition for=20s; kill hosts=2 at=15s",
		"partition for=20s; kill hosts=100% at=15s",
		"partition hosts=4 for=20s; crash hosts=5 at=15s for=1m",
	} {
		r := runWithOptions(t, faultsScenario, "nodes", "10", "for", "2m", "faults", faults)
		if s := figureByKey(r, "failed_longest").Value; s < 5 || s > 25 {
			t.Errorf("%s: the longest failure lasts %v s, want at most about the partition of 20 s", faults, s)
		}
	}
}
