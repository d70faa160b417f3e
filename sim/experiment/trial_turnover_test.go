package experiment

import (
	"testing"

	"serf/sim"
)

// tally counts the situations that the invariants about departures and values need.
type tally struct {
	running int
	leaving int // hosts that have left since the last start
	seen    map[string]int
}

func (*tally) Name() string { return "tally" }

func (c *tally) See(s *sim.Sight) error {
	switch s.Kind {
	case sim.SawStart:
		c.running++
		c.leaving = 0
		if s.Recovered {
			c.seen["start with a snapshot"]++
		} else if s.Life > 1 {
			c.seen["restart without a snapshot"]++
		}
	case sim.SawCrash:
		c.running--
		if c.running == 0 {
			c.seen["power cut"]++
		}
		if c.running == 0 && c.leaving > 2 {
			c.seen["joint leave"]++
		}
	case sim.SawLeave:
		c.leaving++
	case sim.SawSwap:
		c.seen["exchange of addresses"]++
	case sim.SawForce:
		if s.Prune {
			c.seen["prune"]++
		}
	case sim.SawReset:
		c.seen["wrong clock"]++
	case sim.SawWrite:
		c.seen["write"]++
		if s.Values.Floor > 0 {
			c.seen["write with a floor"]++
		}
	case sim.SawResult:
		if s.Result.Confirmed {
			c.seen["confirmed write"]++
		}
	}
	return nil
}

func TestTrialsRestartHostsAndWriteValues(t *testing.T) {
	seen := make(map[string]int)
	const situations = 10
	for seed := uint64(1); seed < 200 && len(seen) < situations; seed++ {
		trial := DrawTrial(seed, 4)
		if !trial.turnover || !trial.hardships.values {
			continue
		}
		trial.Select(nil) // the other faults also restart and prune
		trial.check = &tally{seen: seen}
		if out, err := trial.Run(); err != nil || out.Violation != nil {
			t.Fatalf("%v: violation %v, error %v", &trial, out.Violation, err)
		}
	}
	if len(seen) < situations {
		t.Errorf("the trials had only %v, want %d situations", seen, situations)
	}
}
