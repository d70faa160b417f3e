package experiment

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/sim"
)

// noRestart fails when a host restarts, which a single fault causes.
type noRestart struct{}

func (noRestart) Name() string { return "no-restart" }

func (noRestart) See(s *sim.Sight) error {
	if s.Kind == sim.SawStart && s.Life > 1 {
		return fmt.Errorf("n%05d has restarted", s.Host)
	}
	return nil
}

func TestFailedTrialIsReduced(t *testing.T) {
	trial := DrawTrial(7, 20)
	trial.check = noRestart{}
	failed, err := trial.Run()
	if err != nil || failed.Violation == nil {
		t.Fatalf("violation %v, error %v", failed.Violation, err)
	}
	least := failed.Reduce()
	if faults := least.Trial.numbers(); least.Trial.Hosts > 3 || len(faults) != 1 {
		t.Errorf("reduced to %d hosts and faults %v, want at most 3 hosts and 1 fault", least.Trial.Hosts, faults)
	}
	again := DrawTrial(least.Trial.Seed, least.Trial.Hosts)
	again.check = noRestart{}
	again.Select(least.Trial.only)
	if out, err := again.Run(); err != nil || out.Violation == nil || out.Violation.Error() != least.Violation.Error() {
		t.Errorf("the replay has the violation %v, want %v", out.Violation, least.Violation)
	}
	name := hostName.FindString(least.Violation.Err.Error())
	text := failed.Explain()
	for _, want := range []string{
		"reduced from 20 to ", "history of " + name, name + ": crash", "shows " + name + " as ",
		fmt.Sprintf("-nodes %d -verbose -only %d", least.Trial.Hosts, least.Trial.only[0]),
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from the explanation:\n%s", want, text)
		}
	}
}

func TestLongHistoryCountsOmittedLines(t *testing.T) {
	trial := DrawTrial(7, 40)
	trial.check = noRestart{}
	trial.Faults = []sim.Fault{{Kind: sim.FaultCrash, For: 25 * time.Second, Hosts: []int{1}}}
	failed, err := trial.Run()
	if err != nil || failed.Violation == nil {
		t.Fatalf("violation %v, error %v", failed.Violation, err)
	}
	if _, lines := failed.history(); len(lines) != 1+historyMax || !strings.HasSuffix(lines[0], "earlier lines are omitted)") {
		t.Errorf("got %d lines:\n%s", len(lines), strings.Join(lines, "\n"))
	}
}

func TestFaultsAreSelectedByTimelineNumbers(t *testing.T) {
	trial := DrawTrial(3, 10)
	all := strings.Split(strings.TrimSpace(trial.Timeline()), "\n")
	last := len(trial.Faults) + len(trial.Aftermath)
	trial.Select([]int{2, last})
	got := strings.Split(strings.TrimSpace(trial.Timeline()), "\n")
	if want := []string{all[1], all[len(all)-2], all[len(all)-1]}; len(trial.Aftermath) != 1 || strings.TrimSpace(got[0]) != strings.TrimSpace(want[0]) || got[len(got)-1] != want[2] {
		t.Errorf("selected\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	trial.Select(nil)
	if trial.Timeline() != "" {
		t.Errorf("no fault is selected, but the timeline has\n%s", trial.Timeline())
	}
}
