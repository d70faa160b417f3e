package study

import (
	"context"
	"slices"
	"strings"
	"testing"

	"serf/sim/experiment/internal/report"
	"serf/sim/experiment/internal/setting"
)

// detected runs a case with or without the detection of refused connections.
func detected(t *testing.T, c *detectionCase, on bool, runs int) falseFailures {
	t.Helper()
	f := falseFailures{on: on}
	if err := f.run(t.Context(), c, 1, runs); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestOnlyLongRestartsAreReported(t *testing.T) {
	for name, reported := range map[string]bool{
		"agent down for 2.5 s": false, "agent down for 3 s": false, "agent down for 4 s": true,
		"24 of 60 cut off": false, "30 of 60 agents restarted": false,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			i := slices.IndexFunc(detectionCases, func(c detectionCase) bool { return strings.HasPrefix(c.name, name) })
			if f := detected(t, &detectionCases[i], true, 6); f.Failed > 0 != reported || f.Of < 6 {
				t.Errorf("%d of %d members were reported as failed, want some: %v", f.Failed, f.Of, reported)
			}
		})
	}
}

func TestDetectionStudyComparesOnAndOff(t *testing.T) {
	c := detectionCases
	defer func() { detectionCases = c }()
	detectionCases = c[:1]
	r := runStudy(t, detectionStudy, Setup{Seed: 1, Nodes: []int{30}, Runs: 4})
	off, on := report.Find(r, "crash, off").Value, report.Find(r, "crash, on").Value
	if on < 3 || on > off-1 {
		t.Errorf("all members report a crash after %.1f s, and after %.1f s without the detection", on, off)
	}
	if got := len(r.Tables[1].Rows); got != 1 {
		t.Errorf("%d rows of false failures, want 1", got)
	}
}

func TestDetectionStudySaysThatItIgnoresSettings(t *testing.T) {
	c := detectionCases
	defer func() { detectionCases = c }()
	detectionCases = nil
	measure := func(settings ...setting.Setting) float64 {
		r := runStudy(t, detectionStudy, Setup{Seed: 1, Nodes: []int{30}, Runs: 4, Settings: settings})
		if strings.Contains(strings.Join(r.Notes, " "), "ignores") != (settings != nil) {
			t.Errorf("wrong notes with the settings %v: %q", settings, r.Notes)
		}
		return report.Find(r, "crash, on").Value
	}
	got, want := measure(setting.Setting{Name: "restart_grace", Value: "1s"}), measure()
	if got != want {
		t.Errorf("got %.1f s with a setting, want %.1f s as without it", got, want)
	}
}

// expiringContext is cancelled after a number of checks.
type expiringContext struct {
	context.Context
	checks int
}

func (c *expiringContext) Err() error {
	if c.checks--; c.checks < 0 {
		return context.Canceled
	}
	return nil
}

func TestInterruptedLossCaseIsNotMeasured(t *testing.T) {
	var f falseFailures
	ctx := &expiringContext{t.Context(), 60} // one check for each simulated second
	err := f.run(ctx, &detectionCase{nodes: 5, loss: 0.3}, 1, 200)
	if err == nil || f.Of == 0 || f.Done {
		t.Errorf("result %+v, error %v, want a case that has begun and is not done", f, err)
	}
}
