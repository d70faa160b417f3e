package experiment

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPartitionSeparatesTheSmallestCluster(t *testing.T) {
	p := Params{Nodes: 2, Seed: 1, For: time.Minute, Profile: "lan", Latency: time.Millisecond, Formed: true}
	if f := figureByKey(runScenario(t, runPartition, p), "agreement"); !(f.Value > 0) {
		t.Errorf("two members agree %v s after a partition", f.Value)
	}
}

func TestIgnoredSettingsGetANote(t *testing.T) {
	for _, s := range append(Scenarios(), Scenario{Name: "plan", Run: Plan}) {
		p := Params{Nodes: 3, Seed: 1, For: time.Second, Profile: "lan", Latency: time.Millisecond, Formed: !s.Forms,
			HashiCorp: 1, Settings: Settings{{Name: "probe_interval", Value: "5s"}}}
		notes := runScenario(t, s.Run, p).Notes
		if !slices.ContainsFunc(notes, func(n string) bool { return strings.Contains(n, "HashiCorp Serf's rules ignore probe_interval=5s") }) {
			t.Errorf("%s: %q", s.Name, notes)
		}
	}
}

func TestDetectionScenariosCountFalseFailures(t *testing.T) {
	for _, s := range []Scenario{crashScenario, powerOffScenario} {
		rate := func(options ...string) Figure {
			return figureByKey(runWithOptions(t, s, append(options, "nodes", "8", "for", "2m")...), "reports_running")
		}
		// The members that the scenario stops do not count.
		if f := rate(); f.Value != 0 || f.High == 0 {
			t.Errorf("%s without loss: %+v, want 0 with an interval", s.Name, f)
		}
		if f := rate("loss", "70%", "refuse", "99%", "hashicorp", "100%"); !(f.Value > 0) {
			t.Errorf("%s with loss: %+v, want false failures", s.Name, f)
		}
	}
}

func TestShortRunOfFaultsHasTheResultsOfALongOne(t *testing.T) {
	for key, options := range map[string][]string{
		"reports_affected": {"nodes", "100", "hashicorp", "100%", "faults", "partition hosts=40% for=8s"},
		"handler_runs":     {"faults", "kill hosts=5"},
	} {
		short := runWithOptions(t, faultsScenario, append(options, "for", "1s")...)
		long := runWithOptions(t, faultsScenario, append(options, "for", "40s")...)
		for _, key := range []string{key, "agreement"} {
			if got, want := figureByKey(short, key).Value, figureByKey(long, key).Value; got != want || want == 0 {
				t.Errorf("%v: %s is %v, but %v in a longer run", options, key, got, want)
			}
		}
	}
}

func TestShortPartitionWaitsForItsSuspicions(t *testing.T) {
	r := runWithOptions(t, partitionScenario, "nodes", "100", "hashicorp", "100%", "for", "8s")
	if f := figureByKey(r, "agreement"); !(f.Value > 1) {
		t.Errorf("agreement after %v s, although false reports follow", f.Value)
	}
}

func TestRunThatEndsBeforeTheEffectsOfAFaultGetsANote(t *testing.T) {
	for _, c := range []struct {
		scenario         Scenario
		duration, faults string
		hasNote          bool
	}{
		{idleScenario, "4s", "partition hosts=40% for=3900ms", true},
		{keysScenario, "4s", "partition hosts=40% for=4s", true},
		{idleScenario, "100ms", "freeze for=100s", true},
		{idleScenario, "100ms", "kill", true},
		{partitionScenario, "100ms", "deaf for=60s", true},
		{idleScenario, "20s", "partition hosts=40% for=4s", false},
		{faultsScenario, "1s", "partition hosts=40% for=4s", false},
	} {
		notes := runWithOptions(t, c.scenario, "for", c.duration, "faults", c.faults).Notes
		if got := strings.Contains(strings.Join(notes, " "), "may omit"); got != c.hasNote {
			t.Errorf("%s for %s with %s: notes %q", c.scenario.Name, c.duration, c.faults, notes)
		}
	}
}

func TestHashiCorpRulesCountLeftMembersInASuspicion(t *testing.T) {
	// With the 10 members that stay, the suspicion would last 4 s. With all 100, it lasts 8 s.
	r := runWithOptions(t, faultsScenario, "nodes", "100", "hashicorp", "100%", "for", "12s",
		"faults", "depart hosts=90; kill hosts=40 at=10s")
	if f := figureByKey(r, "stopped_first_report"); !(f.Value > 8) {
		t.Errorf("first report after %v s, want more than 8", f.Value)
	}
}

func TestPartitionWithoutMembersOnOneSideIsNotMeasured(t *testing.T) {
	// The partition separates the first two of five hosts, which are zone 1.
	for faults, want := range map[string]bool{
		"kill zone=1":              false,
		"depart zone=1":            false,
		"kill zone=2; kill zone=3": false,
		"kill zone=1 hosts=1":      true,
		"kill zone=2":              true,
		"crash zone=1 for=1h":      true,
		"replace zone=1 for=1s":    true,
	} {
		for key, s := range map[string]Scenario{
			"agreement": partitionScenario, "partition_agreement": planScenario,
		} {
			r := runWithOptions(t, s, "nodes", "5", "zones", "3", "faults", faults)
			if f := figureByKey(r, key); f.Measured() != want || hasNote(r, "on one side") == want {
				t.Errorf("%s, %s: %v s, notes %q", s.Name, faults, f.Value, r.Notes)
			}
		}
	}
}
