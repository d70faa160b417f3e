package experiment

import (
	"slices"
	"strings"
	"testing"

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
