//go:build real

package lab

import (
	"bytes"
	"fmt"
	"html"
	"os"
	"strings"
	"text/tabwriter"

	"serf/sim/internal/chart"
)

func verdictText(held bool) string {
	if held {
		return "held"
	}
	return "BROKEN"
}

func listScenarios() string {
	var b strings.Builder
	tw := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, s := range scenarios {
		mark := ""
		if s.long {
			mark = " (not with -short)"
		}
		fmt.Fprintf(tw, "%s\t%s%s\n", s.name, s.about, mark)
	}
	tw.Flush()
	return b.String()
}

// writePage writes an HTML page with the checks and the chart of each scenario.
func writePage(path string, labs []*lab) error {
	var body strings.Builder
	body.WriteString("<h1>Fault injection results</h1>\n")
	for _, l := range labs {
		fmt.Fprintf(&body, "<h2>%s</h2><p>%s</p>\n", html.EscapeString(l.name), html.EscapeString(l.about))
		var rows [][]string
		for _, c := range l.checks {
			rows = append(rows, []string{c.what, c.bound, c.measured, verdictText(c.held)})
		}
		if !l.completed {
			rows = append(rows, []string{"completed", "yes", "no; see the output of the test", verdictText(false)})
		}
		body.WriteString(chart.Table([]string{"check", "bound", "measured", "verdict"}, rows))
		body.WriteString(l.chart)
	}
	var page bytes.Buffer
	if err := chart.Page(&page, "Fault injection results", body.String()); err != nil {
		return err
	}
	return os.WriteFile(path, page.Bytes(), 0o644)
}
