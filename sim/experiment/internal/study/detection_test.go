package study

import (
	"slices"
	"strings"
	"testing"

	"serf/sim/experiment/internal/report"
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
