package experiment

import (
	"strconv"
	"testing"

	"serf/sim/testutil"
)

// tolerantFigure runs faults with a tolerated pause of 20 s, and returns one figure of the report.
func tolerantFigure(t *testing.T, key string, seed, nodes int, faults string, options ...string) float64 {
	t.Helper()
	p, err := withOptions(append(options, "set", "tolerated_pause=20s", "nodes", strconv.Itoa(nodes), "faults", faults)...)
	if err != nil {
		t.Fatal(err)
	}
	p.Seed = uint64(seed)
	f := figureByKey(runScenario(t, runFaults, p), key)
	if f.Key == "" {
		t.Fatalf("the report has no figure %q", key)
	}
	return f.Value
}

func TestFewSurvivorsReportAfterTheToleratedPause(t *testing.T) {
	for _, tt := range []struct {
		nodes            int
		faults           string
		earliest, latest float64 // seconds
	}{
		{4, "power-off hosts=2 for=3m", 20, 25},
		{5, "power-off hosts=3 for=3m", 20, 28},
		{4, "kill hosts=2", 3, 25},
		// A lone survivor cannot rule out that its own network is down.
		{4, "power-off hosts=3 for=3m", 120, 130},
	} {
		for seed := 1; seed <= 5; seed++ {
			took := tolerantFigure(t, "stopped_last_report", seed, tt.nodes, tt.faults)
			if !(took >= tt.earliest && took <= tt.latest) {
				t.Errorf("%+v, seed %d: the last report came after %v s", tt, seed, took)
			}
		}
	}
}

func TestOutagesBelowTheToleratedPauseAreNotReported(t *testing.T) {
	testutil.Slow(t)
	for _, faults := range []string{
		"partition for=17s; partition at=10s for=17s",
		"partition for=19s; partition at=18s for=19s",
		"partition hosts=2 for=19s",
	} {
		for seed := 1; seed <= 20; seed++ {
			nodes := 3 + seed%4
			if tolerantFigure(t, "affected", seed, nodes, faults) < 2 {
				continue // both outages hit one host, and together exceed the pause
			}
			if n := tolerantFigure(t, "failed_members", seed, nodes, faults); n != 0 {
				t.Errorf("%s, %d members, seed %d: %v were reported", faults, nodes, seed, n)
			}
		}
	}
}

// A host that could not send has suspected all others. After its return, a push/pull echoes these
// suspicions, which are then older than the pause.
func TestReturningHostReportsNoHealthyMember(t *testing.T) {
	for seed := 1; seed <= 30; seed++ {
		seconds := 22 + seed%20
		faults := "one-way for=" + strconv.Itoa(seconds) + "s"
		if n := tolerantFigure(t, "reports_healthy", seed, 4, faults); n != 0 {
			t.Errorf("%s, seed %d: %v reports of healthy members", faults, seed, n)
		}
		if seconds >= 24 && seconds <= 26 {
			// With HashiCorp Serf's rules, the host's suspicions expire just as it returns.
			continue
		}
		if n := tolerantFigure(t, "reports_healthy_by_healthy", seed, 4, faults, "hashicorp", "50%"); n != 0 {
			t.Errorf("%s, seed %d, mixed cluster: %v reports among healthy members", faults, seed, n)
		}
	}
}
