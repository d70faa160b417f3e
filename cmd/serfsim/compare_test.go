package main

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"serf/sim/experiment"
	"serf/sim/testutil"
)

func TestComparisonSaysIfOnlyOneClusterAgrees(t *testing.T) {
	for _, options := range []string{
		"-compare reconnect_interval=0s",
		"-set reconnect_interval=0s -compare reconnect_interval=30s",
	} {
		args := strings.Fields("run -nodes 10 -for 2m " + options)
		_, text, _ := call(t, t.Context(), append(args, "partition")...)
		for _, label := range []string{"all members agree", "still disagree after"} {
			if !regexp.MustCompile(label + ` +[\d.]+ m?s\n`).MatchString(text) {
				t.Errorf("%s: want %q with one time in\n%s", options, label, text)
			}
		}
		_, text, _ = call(t, t.Context(), append(args, "-format", "json", "partition")...)
		var reports []experiment.Report
		testutil.Require(t, json.Unmarshal([]byte(text), &reports))
		if f := reports[2].Figures[1]; f.Key != "agreement" || f.Measured() {
			t.Errorf("%s: got %+v, want no difference of the times to agreement", options, f)
		}
	}
}

func TestComparedConfigDoesNotReplaceOtherChanges(t *testing.T) {
	t.Chdir(t.TempDir())
	testutil.Require(t, os.WriteFile("c.json", []byte(`{"gossip_nodes": 5}`), 0o600))
	hashOfSecond := func(changes string) string {
		args := strings.Fields("run -nodes 10 -for 30s -format json -compare " + changes + " idle")
		_, text, _ := call(t, t.Context(), args...)
		var reports []experiment.Report
		testutil.Require(t, json.Unmarshal([]byte(text), &reports))
		return reports[1].Hash
	}
	configOnly := hashOfSecond("config=c.json")
	for _, change := range []string{"probe_interval=5s", "profile=wan"} {
		before, after := hashOfSecond(change+",config=c.json"), hashOfSecond("config=c.json,"+change)
		if before != after || before == configOnly {
			t.Errorf("%s: hash %s before config, %s after it, %s without the change",
				change, before, after, configOnly)
		}
	}
}

func TestComparisonShowsTheFiguresOfBothClusters(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, options := range []string{"-compare faults=kill", "-faults kill -compare faults="} {
		args := strings.Fields("run -nodes 5 -for 20s -out page " + options)
		_, text, _ := call(t, t.Context(), append(args, "faults")...)
		page, err := os.ReadFile("page")
		testutil.Require(t, err)
		_, data, _ := call(t, t.Context(), append(args, "-format", "json", "faults")...)
		var reports []experiment.Report
		testutil.Require(t, json.Unmarshal([]byte(data), &reports))
		if len(reports[0].Figures) == len(reports[1].Figures) {
			t.Fatalf("%s: want a figure that only one cluster has", options)
		}
		for _, f := range append(reports[0].Figures, reports[1].Figures...) {
			start := fmt.Sprintf("%.35s", f.Label()) // the text wraps long labels
			if !strings.Contains(text, start) || !strings.Contains(string(page), start) {
				t.Errorf("%s: %q is missing from the page or from\n%s", options, f.Label(), text)
			}
		}
	}
}

func TestComparisonShowsHowManyCrashesEachSideHad(t *testing.T) {
	for scenario, label := range map[string]string{"crash": "crashes that were reported", "power-off": "lost power and were reported"} {
		path := filepath.Join(t.TempDir(), "page.html")
		_, text, _ := call(t, t.Context(), "run", "-nodes=10", "-for=5m", "-compare=suspicion_mult=40", "-out", path, scenario)
		match := regexp.MustCompile(label + ` +5 of 5 +([1-4]) of ([1-4])\n`).FindStringSubmatch(text)
		if match == nil || match[1] != match[2] {
			t.Fatalf("want both totals and no change for %q in\n%s", label, text)
		}
		page, err := os.ReadFile(path)
		testutil.Require(t, err)
		want := fmt.Sprintf("%s</th><td>5 of 5</td><td>%s of %[2]s</td><td></td><td></td>", label, match[1])
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %s", want)
		}
	}
}

func TestCSVOfAComparisonHasTheTotals(t *testing.T) {
	_, out, _ := call(t, t.Context(), "run", "-nodes=10", "-for=5m", "-compare=suspicion_mult=40", "-format=csv", "crash")
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	testutil.Require(t, err)
	// Scripts may select a column by its position, so a new one goes to the end.
	const header = "report,variant,name,value,unit,low,high,expected,source,setting,interrupted,key,seed,command,version,of"
	if got := strings.Join(rows[0], ","); got != header {
		t.Fatalf("got the columns %s, want %s", got, header)
	}
	var counts []string
	for _, row := range rows[1:] {
		if value, of := row[3], row[15]; of != "" {
			counts = append(counts, value+" of "+of)
		}
	}
	if got := strings.Join(counts, ", "); !regexp.MustCompile(`^5 of 5, [1-4] of [1-4]$`).MatchString(got) {
		t.Errorf("got the counts %q, want 5 of 5 for A, and a smaller total for B", got)
	}
}
