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
		if !slices.ContainsFunc(notes, func(n string) bool { return strings.Contains(n, "HashiCorp Serf ignore probe_interval=5s") }) {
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
