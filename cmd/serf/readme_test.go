package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The other tests of the README are in demo and dist/release, and run its commands.
func TestFiguresOfTheReadmeAreThoseOfMeasurements(t *testing.T) {
	const figure = `([\d.]+ [a-zA-Z/]+)`
	readme := strings.Join(strings.Fields(strings.ReplaceAll(readFile(t, "../../README.md"), "**", "")), " ")
	measurements := readFile(t, "../../docs/reference/measurements.md")
	for _, tt := range []struct{ sentence, row string }{
		{`An event reaches (\d+) real agents in FIGURE, against FIGURE with`, `an event reaches (\d+) agents in \| FIGURE \| FIGURE`},
		{`Among (\d+) real agents, all others report a crashed one after FIGURE`, `(60) real agents, reported by all others \| FIGURE`},
		{`a dead host comes after FIGURE among 5 simulated`, `5 simulated members, reported by the first \|[^|]*\| FIGURE`},
		{`and FIGURE among 1,000`, `1,000 simulated members \|[^|]*\| FIGURE`},
		{`In a simulated cluster of ([\d,]+), an idle member sends FIGURE`, `(10,000) \|[^|]*\| FIGURE`},
	} {
		got := regexp.MustCompile(strings.ReplaceAll(tt.sentence, "FIGURE", figure)).FindStringSubmatch(readme)
		want := regexp.MustCompile(`(?m)^\| ` + strings.ReplaceAll(tt.row, "FIGURE", figure)).FindStringSubmatch(measurements)
		if got == nil || want == nil || !slices.Equal(got[1:], want[1:]) {
			t.Errorf("%s:\nthe README has %q\nMeasurements has %q", tt.sentence, got, want)
		}
	}
}
