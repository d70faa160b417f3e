package experiment

import "testing"

// wantFigure runs a scenario with ten members and faults, and checks one figure.
func wantFigure(t *testing.T, s Scenario, lasts, faults, key string, want float64) {
	t.Helper()
	r := runWithOptions(t, s, "nodes", "10", "for", lasts, "faults", faults)
	if got := figureByKey(r, key).Value; got != want {
		t.Errorf("%s with %q: %s is %v, want %v", s.Name, faults, key, got, want)
	}
}

func TestQueryIgnoresRepliesToOtherQueries(t *testing.T) {
	wantFigure(t, queryScenario, "1m", "query every=1s", "query_responses", 100)
	wantFigure(t, queryScenario, "1m", "burst every=1s", "query_acks", 100)
}

func TestRestartedMemberDoesNotHideAMissedEvent(t *testing.T) {
	const faults = "deaf hosts=2 for=15s; wipe hosts=3 at=4s for=1s"
	wantFigure(t, eventScenario, "15s", faults, "event_missed", 2)
}

func TestRotationContinuesAfterItsMemberRestarts(t *testing.T) {
	for _, faults := range []string{
		"power-off at=1s for=100s; crash hosts=100% at=40s for=1s",
		"crash hosts=100% at=1ms for=2m",
	} {
		r := runWithOptions(t, keysScenario, "nodes", "10", "for", "5m", "faults", faults)
		// A rotation and its pause take at least keysPause, and the faults take 100 s or more.
		if n := figureByKey(r, "rotations").Value; n < 10 || n > 21 {
			t.Errorf("%s: %v rotations, want 10 to 21", faults, n)
		}
	}
}

func TestEndOfACrashDoesNotRestartKilledAgents(t *testing.T) {
	c := combination{scenario: idleScenario, seed: 1, options: []string{"nodes", "10", "for", "100s"}}
	_, trace := c.run(t, "crash hosts=100% for=5s", "kill hosts=100% at=1s")
	for _, change := range trace {
		if change.Event == "start" && change.At > 0 {
			t.Errorf("%v starts after %v s", change.Hosts, change.At)
		}
	}
}

func TestEndOfACrashDoesNotEndARush(t *testing.T) {
	c := combination{scenario: idleScenario, seed: 1, options: []string{"nodes", "3", "for", "20s"}}
	_, trace := c.run(t, "rush hosts=100% for=20s", "crash hosts=100% at=1ms for=1s")
	for _, change := range trace {
		if change.Event == "start" && change.At > 0 && change.At < 20 {
			t.Errorf("%v starts after %v s", change.Hosts, change.At)
		}
	}
}

func TestScenarioDoesNotRestartAnAgentThatAFaultStops(t *testing.T) {
	for _, faults := range []string{
		"depart hosts=100%",
		"power-off hosts=100% at=50s for=20s; kill hosts=100% at=65s",
	} {
		c := combination{scenario: crashScenario, seed: 1, options: []string{"nodes", "3", "for", "70s"}}
		_, trace := c.run(t, faults)
		for _, change := range trace {
			if change.Event == "start" && change.At > 0 {
				t.Errorf("%s: %v starts after %v s", faults, change.Hosts, change.At)
			}
		}
	}
}

func TestClusterWithoutMembersHasNoAgreement(t *testing.T) {
	for _, s := range []Scenario{formScenario, stormScenario, partitionScenario, faultsScenario} {
		c := combination{scenario: s, seed: 1, options: []string{"nodes", "3", "for", "5s"}}
		r, _ := c.run(t, "kill hosts=100%")
		if f := figureByKey(r, "agreement"); f.Measured() {
			t.Errorf("%s: all agree after %v s", s.Name, f.Value)
		}
	}
}

func TestLossThatCannotHappenKeepsTheHash(t *testing.T) {
	c := combination{scenario: idleScenario, seed: 1, options: []string{"nodes", "4", "zones", "2"}}
	c.faults = []string{"crash for=5s"} // its restart uses streams
	want, _ := c.run(t)
	for _, fault := range []string{"lossy hosts=0%", "lossy for=0s", "lossy hosts=100% to-zone=2"} {
		if got, _ := c.run(t, fault); got.Hash != want.Hash {
			t.Errorf("%s changes the hash", fault)
		}
	}
}

func TestFaultWithoutHostsChangesNoRun(t *testing.T) {
	for _, s := range []Scenario{crashScenario, eventScenario, planScenario} {
		c := combination{scenario: s, seed: 1, options: []string{"nodes", "3", "for", "30s"}}
		if s.Name == "plan" { // with loss, it measures longer
			c.options = append(c.options, "loss", "5%")
		}
		want, _ := c.run(t)
		got, _ := c.run(t, "wipe hosts=0%")
		wantEqualResults(t, s.Name+": wipe hosts=0%", got, want)
	}
}
