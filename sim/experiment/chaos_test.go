package experiment

import (
	"testing"

	"serf/sim"
	"serf/sim/testutil"
)

// chaos runs a trial with the given loss and checks the invariants.
func chaos(t *testing.T, seed uint64, hosts int, loss float64) Outcome {
	t.Helper()
	trial := DrawTrial(seed, hosts)
	trial.Network.Loss = loss
	out, err := trial.Run()
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%v: agreement after %v of at most %v, %+v", &trial, out.Calm, out.Bound, out.Counts)
	if out.Violation != nil {
		t.Errorf("%v\n%v\n%s", out.Violation, &trial, trial.Timeline())
	}
	return out
}

func TestTrialsWithFortyHostsKeepInvariants(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	var all sim.Counts
	for i, loss := range []float64{0.3, 0.1} {
		c := chaos(t, uint64(71+i), 40, loss).Counts
		all.Add(&c)
	}
	for what, n := range map[string]uint64{
		"lost packets": all.Lost, "duplicates": all.Duplicated, "delayed inputs": all.Delayed, "restarts": all.Restarts, "leaves": all.Leaves,
	} {
		if n == 0 {
			t.Errorf("no %s in these trials, so they test less than intended", what)
		}
	}
}
