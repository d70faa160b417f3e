package experiment

import (
	"bytes"
	"context"
	"math"
	"reflect"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// smallStudies maps sweep files to equivalent options of the study.
var smallStudies = map[string]Setup{
	`{"study": "storm", "seeds": "3", "nodes": [8, 20], "runs": 2}`:  {Seed: 3, Nodes: []int{8, 20}, Runs: 2},
	`{"study": "swim", "nodes": [8], "runs": 8}`:                     {Seed: 1, Nodes: []int{8}, Runs: 8},
	`{"study": "serf", "nodes": 10, "runs": 4}`:                      {Seed: 1, Nodes: []int{10}, Runs: 4},
	`{"study": "flipflop", "nodes": [10], "runs": 1}`:                {Seed: 1, Nodes: []int{10}, Runs: 1},
	`{"study": "lifeguard-reference", "nodes": [4], "runs": 1}`:      {Seed: 1, Nodes: []int{4}, Runs: 1},
	`{"study": "hardening", "seeds": "2", "nodes": "20", "runs": 1}`: {Seed: 2, Nodes: []int{20}, Runs: 1},
}

// The merged shards of a study produce exactly the same report as the study itself.
func TestMergedStudyHasTheSameReport(t *testing.T) {
	testutil.Long(t)
	t.Parallel()
	for text, setup := range smallStudies {
		s := parseSweep(t, text)
		want, err := s.study.Run(context.Background(), setup)
		if err != nil {
			t.Fatal(err)
		}
		var merged bytes.Buffer
		if _, err := MergeSweep(&merged, parts(t, text, 3)); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		overview, reports, err := Summarize(bytes.NewReader(merged.Bytes()))
		if err != nil || overview != nil || len(reports) != 1 {
			t.Fatalf("%s: %d reports, %v, %v", text, len(reports), overview, err)
		}
		if !reflect.DeepEqual(reports[0], want) {
			t.Errorf("%s: got\n%+v, want\n%+v", text, reports[0], want)
		}
	}
}

func TestIncompleteStudyIsReportedAsPartial(t *testing.T) {
	whole := sweep(t, `{"study": "storm", "nodes": [8], "runs": 3}`, Shard{}, 1)
	lines := bytes.SplitAfter(whole, []byte("\n"))
	_, reports, err := Summarize(bytes.NewReader(bytes.Join(lines[:3], nil)))
	if err != nil || reports[0].Partial != "2 of 3 runs are complete" || reports[0].value("until 8 agree") == 0 {
		t.Errorf("got %+v, %v", reports, err)
	}
	other := bytes.Replace(whole, []byte(`"what":"8 join"`), []byte(`"what":"9 join"`), 1)
	if _, _, err := Summarize(bytes.NewReader(other)); err == nil || !strings.Contains(err.Error(), `point 0 is not the run "8 join" of study storm`) {
		t.Errorf("the result of another run was accepted: %v", err)
	}
}

func TestStudiesFitInASweep(t *testing.T) {
	for _, s := range Studies() {
		if n := len(s.plan(Setup{Runs: s.RunsMax, Full: true}).jobs); n < 1 || n > pointsMax {
			t.Errorf("%s has up to %d runs, want 1 to %d", s.Name, n, pointsMax)
		}
	}
}

func TestInvalidStudySweepsAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		`{"study": "none"}`:                           `unknown study "none"; see serfsim list`,
		`{"study": "storm", "scenario": "crash"}`:     "a scenario or a study, not both",
		`{"study": "storm", "seeds": "1..3"}`:         "a study takes one seed",
		`{"study": "storm", "loss": "1%"}`:            "loss: not supported for studies",
		`{"study": "storm", "nodes": [3]}`:            "cluster size 3 is not between 4 and 100000",
		`{"study": "storm", "nodes": ["x"]}`:          `nodes: "x" is not a number`,
		`{"study": "lifeguard", "runs": 101}`:         "101 runs are not between 0 and 100",
		`{"study": "storm", "charts": true}`:          "charts: not supported for studies",
		`{"scenario": "crash", "runs": 3}`:            "runs and full are only for studies",
		`{"scenario": "crash", "faults": ["melt"]}`:   `faults: unknown fault "melt"`,
		`{"scenario": "crash", "zones": [2, 1000]}`:   `zones: "1000" is not between 0 and 100`,
		`{"scenario": "crash", "loss": 0, "wind": 1}`: "valid fields are scenario, study, seeds, charts, runs, full, nodes, profile",
	} {
		if _, err := ParseSweep(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestSweepsCanVaryFaultsAndNetworks(t *testing.T) {
	text := `{"scenario": "faults", "nodes": 10, "for": "40s", "zones": [1, 2], "faults": ["slow hosts=30%", "freeze for=20s; late"]}`
	_, reports, err := Summarize(bytes.NewReader(sweep(t, text, Shard{}, 2)))
	if err != nil || len(reports) != 4 {
		t.Fatalf("%d reports, %v", len(reports), err)
	}
	if got, want := reports[3].Variant, "zones 2, faults freeze for=20s; late"; got != want {
		t.Errorf("variant %q, want %q", got, want)
	}
	if !strings.Contains(reports[3].Setting, "2 zones with 20ms more latency between them, faults: freeze hosts=1 for=20s; late hosts=1 for=30s delay=200ms") {
		t.Errorf("setting %q", reports[3].Setting)
	}
}

func TestSamplesSurviveJSON(t *testing.T) {
	want := pairs{off: []float64{1.0 / 3, math.Inf(1), 0}, on: []float64{2, 3, math.Inf(1)}}
	b, err := want.MarshalJSON()
	var got pairs
	if err == nil {
		err = got.UnmarshalJSON(b)
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v became %v, %v", want, got, err)
	}
}
