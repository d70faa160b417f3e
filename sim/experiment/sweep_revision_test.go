package experiment

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

// resumedNotes resumes a sweep after the first of its points, whose line was written by another
// version: with old replaced by other. It returns the notes of the overview and the first report.
func resumedNotes(t *testing.T, text, old, other string) (overview, first string) {
	t.Helper()
	lines := strings.SplitAfter(string(runSweep(t, text)), "\n")
	file := bytes.NewBufferString(lines[0] + strings.Replace(lines[1], old, other, 1))
	run := SweepRun{Sweep: parseSweep(t, text)}
	var err error
	if run.Skip, _, err = run.Sweep.Done(bytes.NewReader(file.Bytes()), Shard{}); run.Skip != 1 || err != nil {
		t.Fatalf("%s: %d points are done: %v", text, run.Skip, err)
	}
	if _, err := run.Run(t.Context(), file); err != nil {
		t.Fatal(err)
	}
	all, reports, err := Summarize(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(all.Notes, "\n"), strings.Join(reports[0].Notes, "\n")
}

func TestResumedSweepWarnsOnlyOfResultsThatWereMeasuredDifferently(t *testing.T) {
	for options, want := range map[string]bool{
		`"scenario": "event", "event-rate": 1`:            true,
		`"scenario": "idle", "event-rate": 1`:             true,
		`"scenario": "crash", "faults": "late"`:           true,
		`"scenario": "form", "hashicorp": "50%"`:          true,
		`"scenario": "faults", "faults": "late every=1s"`: true,
		`"scenario": "event"`:                             false,
		`"scenario": "form", "event-rate": 1`:             false,
		`"scenario": "faults", "faults": "late"`:          true,
		`"scenario": "tags", "faults": "late at=1s"`:      false,
	} {
		text := `{"seeds": "1..2", "nodes": 3, "for": "2s", ` + options + `}`
		overview, first := resumedNotes(t, text, `"revision":`, `"revision":10`)
		if strings.Contains(overview, "1 of 2 points come from a version") != want || strings.Contains(first, "1 of 2 seeds come from a version") != want {
			t.Errorf("%s: notes %q and %q, want a warning: %t", options, overview, first, want)
		}
		if overview, first := resumedNotes(t, text, "", ""); strings.Contains(overview+first, "version") {
			t.Errorf("%s: notes %q and %q for results of this version", options, overview, first)
		}
	}
}

func TestHeadingOfASweepNamesItsFixedParameters(t *testing.T) {
	const text = `{"scenario": "idle", "nodes": 3, "for": "2s", "loss": ["0%", "5%"], "faults": "late", "probe_timeout": "250ms", "seeds": "1..2"}`
	overview, _, err := Summarize(bytes.NewReader(runSweep(t, text)))
	if err != nil {
		t.Fatal(err)
	}
	const want = "2 combinations, seeds 1..2; common settings: nodes 3, profile lan, latency 1ms, for 2s, faults late, probe_timeout 250ms"
	if overview.Setting != want {
		t.Errorf("got %q, want %q", overview.Setting, want)
	}
	if origin := Charts(overview)[0].Origin; !slices.Contains(origin, want) {
		t.Errorf("the files of charts begin with %q", origin)
	}
}

func TestFigureThatSomeSeedsLackGetsANote(t *testing.T) {
	const text, name = `{"scenario": "crash", "seeds": "1..3", "nodes": 3, "for": "2s"}`, "reports of running members as failed, by all members"
	_, notes := resumedNotes(t, text, name, "another figure")
	if !slices.Contains(strings.Split(notes, "\n"), `The figure "failure reports about running members, from all members" covers only 2 of 3 seeds.`) {
		t.Errorf("notes: %q", notes)
	}
}

func TestOldSuspicionsAreOutdatedIfAgentsStop(t *testing.T) {
	for fault, want := range map[string]bool{"kill": true, "leave": true, "freeze": false} {
		text := `{"scenario": "idle", "seeds": "1..2", "nodes": 3, "for": "2s", "faults": "` + fault + `"}`
		if notes, _ := resumedNotes(t, text, `,"revision":8`, ""); strings.Contains(notes, "come from a version") != want {
			t.Errorf("%s: notes %q, want a warning: %t", fault, notes, want)
		}
	}
}

func TestOldCrashesAndReconnectsAreOutdated(t *testing.T) {
	for _, c := range []struct{ options, revision, old string }{
		{`"crash", "for": "2m"`, `,"revision":128`, ""},
		{`"power-off", "for": "2m"`, `,"revision":128`, ""},
		{`"form", "hashicorp": "100%"`, `"revision":98`, `"revision":34`},
	} {
		text := `{"seeds": "1..2", "nodes": 3, "scenario": ` + c.options + `}`
		notes, _ := resumedNotes(t, text, c.revision, c.old)
		if !strings.Contains(notes, "come from a version") {
			t.Errorf("%s: notes %q, want a warning", c.options, notes)
		}
	}
}

func TestOldFaultsOfZeroPercentAreOutdated(t *testing.T) {
	const text = `{"scenario": "faults", "seeds": "1..2", "nodes": 3, "for": "2s", "faults": "kill hosts=0%"}`
	notes, _ := resumedNotes(t, text, `"revision":276`, `"revision":20`)
	if !strings.Contains(notes, "come from a version") {
		t.Errorf("notes %q, want a warning", notes)
	}
}

func TestOldResultsOfOverlappingFaultsAreOutdated(t *testing.T) {
	for _, c := range []struct{ options, revision, old string }{
		{`"query", "faults": "query at=1s"`, `,"revision":512`, ""},
		{`"tags", "loss": "60%"`, `,"revision":1024`, ""},
		{`"power-off", "bandwidth": "8kbit"`, `,"revision":1024`, ""},
		{`"idle", "faults": "slow every=1s"`, `,"revision":512`, ""},
		{`"idle", "faults": "crash; kill at=1s"`, `"revision":520`, `"revision":8`},
		{`"idle", "faults": "lossy hosts=0%"`, `"revision":768`, `"revision":256`},
	} {
		text := `{"seeds": "1..2", "nodes": 3, "for": "2s", "scenario": ` + c.options + `}`
		notes, _ := resumedNotes(t, text, c.revision, c.old)
		if !strings.Contains(notes, "come from a version") {
			t.Errorf("%s: notes %q, want a warning", c.options, notes)
		}
	}
}

func TestOldPartitionsAreOutdatedIfASideCanBeLost(t *testing.T) {
	for fault, want := range map[string]bool{
		"kill hosts=2": true, "depart hosts=2": true, "kill": false, "crash hosts=2": false,
	} {
		text := `{"scenario": "partition", "seeds": "1..2", "nodes": 5, "faults": "` + fault + `"}`
		notes, _ := resumedNotes(t, text, `"revision":2064`, `"revision":16`)
		if strings.Contains(notes, "come from a version") != want {
			t.Errorf("%s: notes %q, want a warning: %t", fault, notes, want)
		}
	}
}

func TestResultsWithAnEarlierWordingJoinNewOnes(t *testing.T) {
	results := string(runSweep(t, `{"scenario": "faults", "seeds": "1..2", "nodes": [3, 4], "for": "2s", "faults": "kill; late hosts=0%"}`))
	mixed := results
	for current, earlier := range map[string]string{
		`"text":"members affected by faults"`:                    `"text":"members affected by them"`,
		`,"text":"time to the first report of a stopped member"`: ``,
		"because it does not select any hosts":                   "because it has no hosts",
	} {
		if !strings.Contains(mixed, current) {
			t.Fatalf("%s is missing from the results", current)
		}
		mixed = strings.Replace(mixed, current, earlier, 1)
	}
	page := func(results string) string {
		overview, reports, err := Summarize(strings.NewReader(results))
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		if err := WriteHTML(&b, append(reports, overview)...); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	if page(mixed) != page(results) {
		t.Error("the wording of the first result changes the report")
	}
}
