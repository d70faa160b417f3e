package sweep

import (
	"bytes"
	"context"
	"reflect"
	"strings"
	"testing"

	"serf/sim/experiment/internal/report"
	"serf/sim/experiment/internal/study"

	"serf/sim/testutil"
)

// smallStudies maps sweep files to equivalent options of the study.
var smallStudies = map[string]study.Setup{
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
		one, _ := study.Find(s.Study) // parseSweep has checked the name
		want, err := one.Run(context.Background(), setup)
		if err != nil {
			t.Fatal(err)
		}
		var merged bytes.Buffer
		if _, err := Merge(&merged, parts(t, text, 3), sums); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		overview, reports, err := Summarize(bytes.NewReader(merged.Bytes()), sums)
		if err != nil || overview != nil || len(reports) != 1 {
			t.Fatalf("%s: %d reports, %v, %v", text, len(reports), overview, err)
		}
		if !reflect.DeepEqual(reports[0], want) {
			t.Errorf("%s: got\n%+v, want\n%+v", text, reports[0], want)
		}
	}
}

func TestIncompleteStudyIsReportedAsPartial(t *testing.T) {
	whole := runSweep(t, `{"study": "storm", "nodes": [8], "runs": 3}`, Shard{}, 1)
	lines := bytes.SplitAfter(whole, []byte("\n"))
	_, reports, err := Summarize(bytes.NewReader(bytes.Join(lines[:3], nil)), sums)
	if err != nil || reports[0].Partial != "2 of 3 runs are complete" || report.Find(reports[0], "until 8 agree").Value == 0 {
		t.Errorf("got %+v, %v", reports, err)
	}
	other := bytes.Replace(whole, []byte(`"what":"8 join"`), []byte(`"what":"9 join"`), 1)
	if _, _, err := Summarize(bytes.NewReader(other), sums); err == nil || !strings.Contains(err.Error(), `point 0 is not run "8 join" of study storm`) {
		t.Errorf("the result of another run was accepted: %v", err)
	}
}

func TestStudiesFitInASweep(t *testing.T) {
	for _, s := range study.All() {
		runs, err := study.Split(s, study.Setup{Runs: s.RunsMax, Full: true})
		if err != nil {
			t.Fatal(err)
		}
		if n := runs.Len(); n < 1 || n > pointsMax {
			t.Errorf("%s has up to %d runs, want 1 to %d", s.Name, n, pointsMax)
		}
	}
}
