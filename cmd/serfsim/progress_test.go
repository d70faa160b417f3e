package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/experiment"
)

func TestProgressLineEstimatesRemainingTime(t *testing.T) {
	for _, test := range []struct {
		now  experiment.Progress
		took time.Duration
		want string
	}{
		{experiment.Progress{What: "forming"}, time.Minute, "forming"},
		{experiment.Progress{What: "crash 1 of 4", Done: 0.25}, 500 * time.Millisecond, "[======                  ]  25 %  crash 1 of 4"},
		{experiment.Progress{What: "crash 1 of 4", Done: 0.25}, 10 * time.Second, "[======                  ]  25 %, about 30s left  crash 1 of 4"},
		{experiment.Progress{What: "done", Done: 1}, 10 * time.Second, "[========================] 100 %, about 0s left  done"},
	} {
		if got := progressLine(test.now, test.took); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

func TestProgressIsShownOnlyOnTerminals(t *testing.T) {
	var b bytes.Buffer
	p := newProgress(&b)
	p.show(experiment.Progress{What: "half", Done: 0.5})
	p.clear()
	if b.Len() != 0 {
		t.Errorf("%q was written to an output that is not a terminal", b.String())
	}
	p.terminal = true
	p.show(experiment.Progress{What: "half", Done: 0.5})
	p.show(experiment.Progress{What: "too soon", Done: 0.6})
	p.clear()
	if got := b.String(); !strings.HasSuffix(got, "half\r\x1b[K") || strings.Contains(got, "soon") {
		t.Errorf("%q", got)
	}
}

func TestScenariosReportProgress(t *testing.T) {
	for _, s := range append(experiment.Scenarios(), experiment.Scenario{Name: "plan", Run: experiment.Plan}) {
		last, calls := 0.0, 0
		p := experiment.Params{Nodes: 8, Seed: 1, For: 2 * time.Minute, Profile: "lan", Latency: time.Millisecond, Progress: func(now experiment.Progress) {
			if now.Done < last || now.Done > 1 {
				t.Errorf("%s: %v after %v", s.Name, now.Done, last)
			}
			last = now.Done
			calls++
		}}
		if _, err := s.Run(context.Background(), p); err != nil {
			t.Fatal(err)
		}
		// The durations of form and storm are not known in advance.
		knowsDuration := s.Name != "form" && s.Name != "storm"
		if (knowsDuration && last < 0.9) || calls == 0 {
			t.Errorf("%s: %d progress reports, the last one at %v", s.Name, calls, last)
		}
	}
}

func TestOutAlsoWritesAPage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report.html")
	status, out, errs := call(t, context.Background(), "run", "-nodes", "8", "-for", "1m", "-out", path, "crash")
	if status != 0 || !strings.Contains(out, "until the first member") {
		t.Fatalf("status %d: %s%s", status, out, errs)
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"<!doctype html>", "Convergence", "Bandwidth", "Running members reported as failed", "Members over time", "From a crash until"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("%q is missing", want)
		}
	}
	if list, _ := os.ReadDir(filepath.Dir(path)); len(list) != 1 {
		t.Errorf("%d files in the directory, want only the page", len(list))
	}
	status, _, errs = call(t, context.Background(), "swarm", "-out", filepath.Join(t.TempDir(), "no", "report.html"))
	if status != statusUsage || !strings.Contains(errs, "does not exist") {
		t.Errorf("status %d: %s", status, errs)
	}
}

func TestInterruptBeforeMeasurementIsAnError(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	if status, out, errs := call(t, ctx, "run", "-formed=false", "crash"); status != statusFailed || out != "" || !strings.Contains(errs, "interrupted while") {
		t.Errorf("status %d: %q %q", status, out, errs)
	}
}

func TestIgnoredArgumentsAreNotedOnATerminal(t *testing.T) {
	for line, want := range map[string]string{
		"run -nodes 3 --nodes=4 -for 1s idle": "note: -nodes was given more than once",
		"list idle":                           "note: list takes no arguments",
	} {
		for _, terminal := range []bool{false, true} {
			var out, errs bytes.Buffer
			p := &program{args: strings.Fields(line), stdout: &out, stderr: &errs, progress: &progress{w: &errs, terminal: terminal}}
			err := p.app().RunContext(t.Context(), append([]string{"serfsim"}, p.args...))
			if err != nil || strings.Contains(errs.String(), want) != terminal {
				t.Errorf("%s, on a terminal %v: error %v, printed %q", line, terminal, err, &errs)
			}
		}
	}
}

func TestRepeatedListIsNotedOutsideATerminal(t *testing.T) {
	for line, want := range map[string]string{
		"run -nodes 3 -for 1s -set tolerated_pause=20s -set probe_timeout=250ms idle": "-set was given more than once, so only the last value is used; pass it once, with commas between",
		"run -nodes 3 -for 1s -faults late --faults=slow idle":                        "-faults was given more than once, so only the last value is used; pass it once, with semicolons between",
		"run -nodes 3 -for 1s -compare loss=1% -compare latency=2ms idle":             "-compare was given more than once, so only the last value is used; pass it once, with commas between",
	} {
		status, out, errs := call(t, t.Context(), strings.Fields(line)...)
		if status != 0 || !strings.Contains(strings.Join(strings.Fields(errs), " "), "note: "+want) || strings.Contains(out, "note:") {
			t.Errorf("%s: status %d, printed %q and the errors %q", line, status, out, errs)
		}
	}
}
