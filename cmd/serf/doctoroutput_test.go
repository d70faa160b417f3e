package main

import (
	"bytes"
	"regexp"
	"slices"
	"testing"

	"serf/agent/doctor"
)

func TestDoctorEndsWithProblemsOnTerminal(t *testing.T) {
	checks := []doctor.Check{
		{ID: "config", Result: doctor.OK, Text: "fine"},
		{ID: "clock", Result: doctor.Warn, Text: "late", Remedy: "set it"},
		{ID: "peer", Result: doctor.OK, Text: "some respond"},
		{ID: "peer", Result: doctor.Fail, Text: "silent", Remedy: "first; second"},
		{ID: "service", Result: doctor.OK, Text: "drained", Member: "web1"},
		{ID: "timing", Result: doctor.Skip, Text: "old"},
		{ID: "loss", Result: doctor.OK, Text: "none"},
	}
	for terminal, want := range map[bool]string{
		true: `ok    config, loss
ok    service        drained
skip  timing         old
FAIL  peer           silent
      remedy:        first
                     second
warn  clock          late
      remedy:        set it
Something is broken; begin with the first FAIL (1 failed, 1 warning, 4 ok, 1 skipped).
`,
		false: `ok    config         fine
warn  clock          late
      remedy:        set it
ok    peer           some respond
FAIL  peer           silent
      remedy:        first; second
ok    service        drained
skip  timing         old
ok    loss           none
1 failed, 1 warning, 4 ok, 1 skipped
`,
	} {
		var out bytes.Buffer
		p := &program{stdout: &out, stderr: new(bytes.Buffer), terminal: terminal, getenv: func(string) string { return "" }}
		o := p.newDoctorOutput(false)
		for _, c := range checks {
			o.found(c)
		}
		err := o.finish()
		if got := regexp.MustCompile(` in [\d.]+ s`).ReplaceAllString(out.String(), ""); got != want || err == nil {
			t.Errorf("terminal %v: got error %v and\n%swant\n%s", terminal, err, got, want)
		}
	}
}

func TestRemedyIsNotSplitInsideQuotes(t *testing.T) {
	for remedy, want := range map[string][]string{
		"one":                               {"one"},
		"read the agent's log; start it":    {"read the agent's log", "start it"},
		"a; serf force-leave 'x; reboot'":   {"a", "serf force-leave 'x; reboot'"},
		`serf force-leave 'it'\''s; x'; b`:  {`serf force-leave 'it'\''s; x'`, "b"},
		`serf force-leave 'a'\\'; x'; b`:    {`serf force-leave 'a'\\'; x'`, "b"},
		`remove "a\"; b"; then check again`: {`remove "a\"; b"`, "then check again"},
	} {
		if got := remedySteps(remedy); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", remedy, got, want)
		}
	}
}
