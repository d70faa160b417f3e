package experiment

import (
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim"
)

func TestEveryKindOfFaultIsDrawn(t *testing.T) {
	var drawn [sim.FaultKinds]int
	for seed := range uint64(50) {
		trial := DrawTrial(seed, 0)
		for i := range trial.Faults {
			f := &trial.Faults[i]
			drawn[f.Kind]++
			if f.At+f.For > trial.Chaos || len(f.Hosts) == 0 {
				t.Fatalf("seed %d: %v ends after %v, or has no hosts", seed, f, trial.Chaos)
			}
		}
		for i := range trial.Aftermath {
			drawn[trial.Aftermath[i].Kind]++
		}
	}
	for kind, n := range drawn {
		// The first three belong to the fixed end of each trial, the others to scenarios.
		notDrawn := []sim.FaultKind{sim.FaultBurst, sim.FaultLink, sim.FaultNoStreams, sim.FaultPowerOff, sim.FaultReplace}
		if n == 0 && !slices.Contains(notDrawn, sim.FaultKind(kind)) {
			t.Errorf("no %v in 50 trials", sim.FaultKind(kind))
		}
	}
}

func TestHostsOfATrialHaveTheirOwnSettings(t *testing.T) {
	drawn, mixed, shared := make(map[sim.Startup]bool), 0, 0
	for seed := range uint64(50) {
		trial := DrawTrial(seed, 0)
		for _, s := range trial.Startups {
			drawn[s] = true
		}
		if len(slices.Compact(trial.Startups)) > 1 {
			mixed++
		}
		if trial.Shared {
			shared++
		}
	}
	if len(drawn) != 16 || mixed < 25 || shared < 5 || shared > 45 {
		t.Errorf("%d of 16 combinations; of 50 trials, %d have several and %d share memory", len(drawn), mixed, shared)
	}
}

func TestTrialsDownloadLargeEvents(t *testing.T) {
	for seed := range uint64(50) {
		trial := DrawTrial(seed, 4)
		if !trial.hardships.large {
			continue
		}
		trial.Select(nil)
		trial.Network = sim.Network{LatencyMax: time.Millisecond}
		out, err := trial.Run()
		if err != nil || out.Violation != nil || out.measured["EventsFetched"] < 3 {
			t.Errorf("%v: violation %v, error %v, %v events fetched", &trial, out.Violation, err, out.measured["EventsFetched"])
		}
		return
	}
	t.Error("no large events in 50 trials")
}

func TestTrialsHaveLargeEventsOnSlowLinks(t *testing.T) {
	for seed := range uint64(200) {
		trial := DrawTrial(seed, 4)
		if !trial.hardships.large || trial.hardships.history == 0 {
			continue
		}
		if out, err := trial.Run(); err != nil || out.Violation != nil {
			t.Errorf("%v: violation %v, error %v", &trial, out.Violation, err)
		}
		return
	}
	t.Error("no large events on a slow link in 200 trials")
}

func TestBlocksInTrialsAreShort(t *testing.T) {
	blocks := 0
	for seed := range uint64(60) {
		trial := DrawTrial(seed, 0)
		for i := range trial.Faults {
			f := &trial.Faults[i]
			if f.Kind != sim.FaultBlock {
				continue
			}
			blocks++
			if f.For > blockMax || !strings.Contains(f.String(), "block") {
				t.Errorf("seed %d: %v", seed, f)
			}
		}
	}
	if blocks == 0 {
		t.Error("no block in 60 trials")
	}
}
