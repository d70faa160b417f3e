package experiment

import (
	"io"

	"serf/sim/experiment/internal/report"
)

// Report is the result of a scenario or study. For its fields and those of its parts, see
// "go doc -all serf/sim/experiment/internal/report".
type Report = report.Report

// The parts of a Report.
type (
	Figure       = report.Figure
	Distribution = report.Distribution
	Table        = report.Table
	NamedChart   = report.NamedChart
)

// LineWidth is the maximum width of text output, except for commands.
const LineWidth = report.LineWidth

// Formats lists the formats that WriteReports supports.
var Formats = report.Formats

// WriteReports writes the reports one after the other in one of the Formats.
func WriteReports(w io.Writer, format string, reports ...*Report) error {
	return report.Write(w, format, reports...)
}

// WriteHTML writes the reports as one self-contained page.
func WriteHTML(w io.Writer, reports ...*Report) error { return report.WriteHTML(w, reports...) }

// WriteColumns writes rows in aligned columns. The caller must check the errors of w.
func WriteColumns(w io.Writer, rows [][]string) { report.WriteColumns(w, rows) }

// Charts returns all charts of a page with these reports.
func Charts(reports ...*Report) []NamedChart { return report.Charts(reports...) }

// Compare returns a, b and a report with the differences between them. changes describes how the
// parameters of b differ from those of a.
func Compare(a, b *Report, changes string) []*Report { return report.Compare(a, b, changes) }
