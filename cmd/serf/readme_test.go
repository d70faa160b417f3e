package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The other tests of the README are in sim/real/recipes and dist/release, and run its commands.
func TestFiguresOfTheReadmeAreThoseOfMeasurements(t *testing.T) {
	const figure = `(\d[\d.]* (?:ms|s|kB/s))\b`
	measurements := readFile(t, "../../docs/reference/measurements.md")
	var want []string
	for _, row := range []string{
		`an event reaches 60 agents in \| FIGURE \| FIGURE`,
		`60 real agents, reported by all others \| FIGURE`,
		`5 simulated members, reported by the first \|[^|]*\| FIGURE`,
		`1,000 simulated members \|[^|]*\| FIGURE`,
		`10,000 \|[^|]*\| FIGURE`,
	} {
		cells := regexp.MustCompile(`(?m)^\| ` + strings.ReplaceAll(row, "FIGURE", figure)).FindStringSubmatch(measurements)
		if cells == nil {
			t.Fatalf("Measurements has no row %s", row)
		}
		want = append(want, cells[1:]...)
	}
	readme := strings.Join(strings.Fields(readFile(t, "../../README.md")), " ")
	if got := regexp.MustCompile(figure).FindAllString(readme, -1); !slices.Equal(got, want) {
		t.Errorf("the README has the figures %q, but Measurements has %q", got, want)
	}
}
