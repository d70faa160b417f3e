package experiment

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/sim/experiment/internal/report"
	"serf/sim/testutil"
)

// earlyEndNotes returns the notes of r about faults that miss the end of the measurement.
func earlyEndNotes(r *Report) []string {
	return slices.DeleteFunc(slices.Clone(r.Notes), func(note string) bool {
		return !strings.HasPrefix(note, report.EarlyEndNotePrefix)
	})
}

// runSmall runs a scenario with three members, a value of -for and faults.
func runSmall(t *testing.T, s Scenario, duration, faults string) *Report {
	t.Helper()
	c := combination{scenario: s, seed: 1, options: []string{"nodes", "3", "for", duration}}
	r, _ := c.run(t, faults)
	return r
}

func TestEachScenarioNotesAFaultThatItOutlasts(t *testing.T) {
	// The number of notes if both -for and the fault take 1 ms, and if they take 2 minutes.
	wants := map[string][2]int{
		"idle": {0, 0}, "keys": {0, 0}, "faults": {0, 0},
		"form": {1, 0}, "storm": {1, 0}, "event": {1, 0}, "query": {1, 0}, "tags": {1, 0},
		"values": {1, 0},
		"crash":  {1, 1}, "power-off": {1, 1}, "plan": {2, 1},
		"partition": {0, 1}, // the shorter one needs no recovery
	}
	for _, s := range append(Scenarios(), planScenario) {
		want, known := wants[s.Name]
		if !known {
			t.Errorf("%s: add the scenario to this test, and to the help of serfsim run", s.Name)
		}
		for i, duration := range []string{"1ms", "2m"} {
			notes := earlyEndNotes(runSmall(t, s, duration, "late for="+duration))
			if len(notes) != want[i] {
				t.Errorf("%s for %s: notes %q, want %d", s.Name, duration, notes, want[i])
			}
		}
		if notes := earlyEndNotes(runSmall(t, s, "2m", "late for=1ms")); len(notes) > 0 {
			t.Errorf("%s: notes %q about a short fault", s.Name, notes)
		}
	}
}

func TestAdviceMakesAFaultCoverTheMeasurement(t *testing.T) {
	longerRun, longerFault := regexp.MustCompile(`use -for (\w+)`), regexp.MustCompile(`for=\w+`)
	for _, c := range []struct {
		scenario        Scenario
		duration, fault string
	}{
		{crashScenario, "2m", "late at=1m for=1m"},
		{powerOffScenario, "5s", "late for=5s"},
		{eventScenario, "3s", "freeze for=20s"},
		{queryScenario, "3s", "late at=1s for=2s"},
		{tagsScenario, "3s", "late for=1s every=2s"},
	} {
		notes := earlyEndNotes(runSmall(t, c.scenario, c.duration, c.fault))
		if len(notes) != 1 {
			t.Errorf("%s, %s: notes %q, want one", c.scenario.Name, c.fault, notes)
			continue
		}
		_, advice, _ := strings.Cut(notes[0], "To keep")
		if m := longerRun.FindStringSubmatch(advice); m != nil {
			c.duration = m[1]
		}
		if option := longerFault.FindString(advice); option != "" {
			c.fault = longerFault.ReplaceAllString(c.fault, option)
		}
		if left := earlyEndNotes(runSmall(t, c.scenario, c.duration, c.fault)); len(left) > 0 {
			t.Errorf("%s: after following %q: notes %q", c.scenario.Name, advice, left)
		}
	}
}

func TestFaultThatEndsLongBeforeAnotherGetsANote(t *testing.T) {
	for faults, want := range map[string]int{
		"crash for=1m; late hosts=3 for=10s":          1,
		"crash for=1m; late hosts=3 for=1s every=2s":  1,
		"crash for=10s; late hosts=3 for=1s every=2s": 0,
	} {
		if notes := earlyEndNotes(runSmall(t, faultsScenario, "10s", faults)); len(notes) != want {
			t.Errorf("%s: notes %q, want %d", faults, notes, want)
		}
	}
}

func TestPlanSaysWhichPartsLackTheFaults(t *testing.T) {
	for faults, want := range map[string]struct{ crashes, partitions bool }{
		"":              {false, false},
		"late":          {false, true},
		"late at=1m40s": {true, true},
	} {
		r := runSmall(t, planScenario, "110s", faults)
		if hasNote(r, "crash measurement takes only 1m30s") != want.crashes ||
			hasNote(r, "measured after the faults") != want.partitions {
			t.Errorf("%q: notes %q, want %+v", faults, r.Notes, want)
		}
	}
}

func TestSweepCountsTheSeedsThatHaveNotRecovered(t *testing.T) {
	const faults, seeds = "kill", 8
	c := combination{scenario: idleScenario, options: []string{"nodes", "3", "for", "4s"}}
	n := 0
	for c.seed = 1; c.seed <= seeds; c.seed++ {
		if r, _ := c.run(t, faults); slices.Contains(r.Notes, report.UnrecoveredNote) {
			n++
		}
	}
	const format = `{"scenario": "idle", "seeds": "1..%d", "nodes": 3, "for": "4s", "faults": %q}`
	_, reports, err := Summarize(bytes.NewReader(runSweep(t, fmt.Sprintf(format, seeds, faults))))
	if err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("%s This applies to %d of %d seeds.", report.UnrecoveredNote, n, seeds)
	if !hasNote(reports[0], want) {
		t.Errorf("notes %q, want %q", reports[0].Notes, want)
	}
}

func TestOverlappingRepetitionsGetNoNote(t *testing.T) {
	for _, fault := range []string{"freeze for=30s every=20s same", "crash every=10s"} {
		testutil.WantList(t, fault, earlyEndNotes(runSmall(t, faultsScenario, "1m", fault)))
	}
}
