package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"serf/sim/experiment"
	"serf/sim/testutil"
)

// sweepFile writes the file of a small sweep, and returns its path and the directory.
func sweepFile(t *testing.T) (file, dir string) {
	t.Helper()
	dir = testutil.ShortTempDir(t)
	file = filepath.Join(dir, "event.json")
	text := `{"scenario": "event", "seeds": "1..2", "nodes": [5, 8], "for": "30s"}`
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return file, dir
}

func TestMergedShardsEqualTheWholeSweep(t *testing.T) {
	file, dir := sweepFile(t)
	status, whole, errs := call(t, context.Background(), "sweep", file)
	if status != 0 || strings.Count(whole, "\n") != 5 {
		t.Fatalf("status %d: %s%s", status, whole, errs)
	}
	args := []string{"merge"}
	for i := range 3 {
		t.Setenv("JOB_COMPLETION_INDEX", strconv.Itoa(i))
		part := filepath.Join(dir, "part"+strconv.Itoa(i))
		if status, _, errs := call(t, context.Background(), "sweep", "-shard", "auto/3", "-to", part, file); status != 0 {
			t.Fatalf("status %d: %s", status, errs)
		}
		args = append(args, part)
	}
	if status, merged, errs := call(t, context.Background(), args...); status != 0 || merged != whole {
		t.Errorf("status %d, the merged results differ: %s%s", status, merged, errs)
	}
	to, out := filepath.Join(dir, "all.jsonl"), filepath.Join(dir, "all.html")
	status, text, errs := call(t, context.Background(), append([]string{"merge", "-to", to, "-out", out}, args[1:]...)...)
	if status != 0 || !strings.Contains(text, "Spread of user events: nodes 8\n") || !strings.Contains(text, "2 seeds of 1..2") {
		t.Errorf("status %d: %s%s", status, text, errs)
	}
	if b, err := os.ReadFile(to); err != nil || string(b) != whole {
		t.Errorf("%v, or the merged file differs", err)
	}
	if b, err := os.ReadFile(out); err != nil || !bytes.Contains(b, []byte("Sweep of event")) {
		t.Errorf("%v, or the page has no title", err)
	}
	status, _, errs = call(t, context.Background(), "merge", "-to", to, args[1])
	if status != statusFailed || !strings.Contains(errs, "missing shard 2/3, 3/3") {
		t.Errorf("status %d: %s", status, errs)
	}
	if b, err := os.ReadFile(to); err != nil || string(b) != whole {
		t.Errorf("a failed merge changed the file: %v", err)
	}
}

func TestInterruptedSweepCanBeResumed(t *testing.T) {
	file, dir := sweepFile(t)
	to := filepath.Join(dir, "out.jsonl")
	_, whole, _ := call(t, context.Background(), "sweep", file)
	head := strings.Join(strings.SplitAfter(whole, "\n")[:3], "")
	if err := os.WriteFile(to, []byte(head+`{"point":2,"se`), 0o644); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	stop()
	status, out, errs := call(t, ctx, "sweep", "-to", to, file)
	if status != statusFailed || !strings.Contains(errs, "interrupted after 2 of 4 points; run the same command to resume from "+to) || !strings.Contains(out, "nodes 5\n") {
		t.Errorf("status %d: %s%s", status, out, errs)
	}
	status, _, errs = call(t, context.Background(), "sweep", "-to", to, file)
	if status != 0 || !strings.Contains(errs, "resuming: "+to+" has 2 of 4 points\n") {
		t.Errorf("status %d: %s", status, errs)
	}
	if b, err := os.ReadFile(to); err != nil || string(b) != whole {
		t.Errorf("%v, or the resumed results differ", err)
	}
}

func TestInvalidSweepsAreReported(t *testing.T) {
	file, dir := sweepFile(t)
	other := filepath.Join(dir, "other")
	if err := os.WriteFile(other, []byte("my notes\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		status int
		want   string
		args   []string
	}{
		{statusUsage, "specify one file", []string{"sweep"}},
		{statusUsage, `invalid shard "9/3"`, []string{"sweep", "-shard", "9/3", file}},
		{statusUsage, `invalid shard "auto/x"`, []string{"sweep", "-shard", "auto/x", file}},
		{statusUsage, "-out and -figures require -to", []string{"sweep", "-out", filepath.Join(dir, "x.html"), file}},
		{statusFailed, "no such file", []string{"sweep", filepath.Join(dir, "none")}},
		{statusFailed, other + ": experiment: sweep: ", []string{"sweep", other}},
		{statusFailed, "another sweep or shard", []string{"sweep", "-to", other, file}},
		{statusUsage, "specify the files to merge", []string{"merge"}},
		{statusFailed, other + ": not a sweep results file", []string{"merge", other}},
	} {
		status, _, errs := call(t, context.Background(), test.args...)
		if status != test.status || !strings.Contains(errs, test.want) {
			t.Errorf("%v: status %d, %q, want %q", test.args, status, errs, test.want)
		}
	}
	if b, err := os.ReadFile(other); err != nil || string(b) != "my notes\n" {
		t.Errorf("an unrelated file was changed: %v", err)
	}
}

func TestMergedStudyPrintsTheSameReport(t *testing.T) {
	dir := testutil.ShortTempDir(t)
	file, to := filepath.Join(dir, "storm.json"), filepath.Join(dir, "storm.jsonl")
	if err := os.WriteFile(file, []byte(`{"study": "storm", "nodes": [8], "runs": 3}`), 0o644); err != nil {
		t.Fatal(err)
	}
	args := []string{"merge", "-to", to, "-out", filepath.Join(dir, "storm.html")}
	for _, shard := range []string{"1/2", "2/2"} {
		part := filepath.Join(dir, "part"+shard[:1])
		status, out, errs := call(t, context.Background(), "sweep", "-shard", shard, "-to", part, file)
		if status != 0 || !strings.Contains(out, " of 3 runs are complete") {
			t.Fatalf("status %d: %s%s", status, out, errs)
		}
		args = append(args, part)
	}
	status, merged, errs := call(t, context.Background(), args...)
	merged, _, _ = strings.Cut(merged, "\ncommand ")
	_, want, _ := call(t, context.Background(), "study", "-nodes", "8", "-runs", "3", "storm")
	want, _, _ = strings.Cut(want, "\ncommand ")
	if status != 0 || merged != want {
		t.Errorf("status %d: merged\n%s%swant\n%s", status, merged, errs, want)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "storm.html")); err != nil || !bytes.Contains(b, []byte("Join storms")) {
		t.Errorf("%v, or the page has no title", err)
	}
}

func TestSweepEndsWithARowForEachCombination(t *testing.T) {
	dir := testutil.ShortTempDir(t)
	file, to := filepath.Join(dir, "tune.json"), filepath.Join(dir, "tune.jsonl")
	text := `{"scenario": "power-off", "seeds": "1..2", "nodes": 4, "for": "1m", "probe_interval": ["500ms", "2s"]}`
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	status, out, errs := call(t, context.Background(), "sweep", "-to", to, "-figures", dir, file)
	_, table, _ := strings.Cut(out, "\nSweep of power-off\n")
	if status != 0 || !regexp.MustCompile(`\n  500ms +\S+ s \(\S+ to \S+\).*\n  2s +\S+ s \(`).MatchString(table) {
		t.Errorf("status %d: %s%s", status, out, errs)
	}
	if !strings.Contains(errs, "an agent would reject this: probe_timeout 500ms") {
		t.Errorf("no note about the value that agents reject: %s", errs)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "sweep-first_handler.svg")); !bytes.Contains(b, []byte("probe_interval (s)")) {
		t.Errorf("%v, or the chart has another axis", err)
	}
	var reports []experiment.Report
	_, out, _ = call(t, context.Background(), "sweep", "-to", to, "-format", "json", file)
	if err := json.Unmarshal([]byte(out), &reports); err != nil || len(reports) != 2 {
		t.Errorf("JSON has %d reports (%v), want one for each combination", len(reports), err)
	}
}

func TestSweepNotesValuesWithoutAnEffect(t *testing.T) {
	for keys, want := range map[string]string{
		`"probe_interval": []`:   "note: probe_interval has no values; the sweep uses its default\n",
		`"loss": [ ]`:            "note: loss has no values; the sweep uses its default\n",
		`"gossip_nodes": null`:   "note: gossip_nodes has no values; the sweep uses its default\n",
		`"loss": [], "Loss": 0`:  "note: loss appears more than once; the sweep uses only the last value\n",
		`"loss": ["0%", "0.1%"]`: "",
	} {
		var out, errs bytes.Buffer
		text := `{"scenario": "event", "nodes": 3, "for": "10s", ` + keys + "}"
		status := run(context.Background(), []string{"sweep", "-"}, strings.NewReader(text), &out, &errs)
		if status != 0 || errs.String() != want {
			t.Errorf("%s: status %d, %q, want %q", keys, status, &errs, want)
		}
	}
}

func TestSweepFileMayHaveAByteOrderMark(t *testing.T) {
	const text = `{"scenario": "event", "nodes": 3, "for": "10s"}`
	utf16 := "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	for _, content := range []string{"\ufeff" + text, utf16} {
		var out, errs bytes.Buffer
		if status := run(t.Context(), []string{"sweep", "-"}, strings.NewReader(content), &out, &errs); status != 0 {
			t.Errorf("%q: status %d, %q", content, status, &errs)
		}
	}
}

func TestSweepFileInAnotherEncodingIsRejected(t *testing.T) {
	var out, errs bytes.Buffer
	status := run(t.Context(), []string{"sweep", "-"}, strings.NewReader("{\n\"scenario\": \"\xe9vent\"}"), &out, &errs)
	const want = "line 2, column 14: the byte 0xe9, which is not valid in UTF-8; save the file as UTF-8"
	if status == 0 || !strings.Contains(errs.String(), want) {
		t.Errorf("status %d, %q, want %q", status, &errs, want)
	}
}

func TestNumberWithAPointIsNotOutOfRange(t *testing.T) {
	for _, key := range []string{"nodes", "zones", "packet-limit", "name-bytes"} {
		var out, errs bytes.Buffer
		text := `{"scenario": "idle", "` + key + `": 8.0}`
		status := run(t.Context(), []string{"sweep", "-"}, strings.NewReader(text), &out, &errs)
		if status == 0 || !strings.Contains(errs.String(), "8.0 is not an integer") {
			t.Errorf("%s: status %d, %q", key, status, &errs)
		}
	}
}

// CSV has no place for the warning about results from before a correction.
func TestCSVOfOutdatedResultsGetsANote(t *testing.T) {
	dir := testutil.ShortTempDir(t)
	file, to := filepath.Join(dir, "sweep.json"), filepath.Join(dir, "out.jsonl")
	if err := os.WriteFile(file, []byte(`{"scenario": "idle", "nodes": 3, "for": "1s", "event-rate": 1}`), 0o644); err != nil {
		t.Fatal(err)
	}
	_, results, _ := call(t, t.Context(), "sweep", file)
	if err := os.WriteFile(to, []byte(strings.ReplaceAll(results, `,"revision":1`, "")), 0o644); err != nil {
		t.Fatal(err)
	}
	status, out, errs := call(t, t.Context(), "sweep", "-format", "csv", "-to", to, file)
	if status != 0 || !strings.HasPrefix(out, "report,") || !strings.Contains(errs, "note: 1 of 1 points come from a version") {
		t.Errorf("status %d: %s%s", status, out, errs)
	}
}
