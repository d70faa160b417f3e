package experiment

import (
	"io"

	"serf/sim/experiment/internal/report"
)

// Report is the result of a scenario or study. It is plain data with these fields:
//
//	Name, Title   string
//	Variant       string         // tells reports with one name apart, such as "loss 5%"
//	Setting       string         // describes the cluster and its network
//	Figures       []Figure
//	Tables        []Table        // if there are any, text and HTML show them instead of Figures
//	Distributions []Distribution // for HTML pages, as are Charts and Bands
//	Charts        []chart.Chart
//	Bands         []chart.Bands
//	Seed          string         // the random seed or range of seeds
//	Command       string         // the command line that created the report
//	Version       string         // of the program
//	Hash          string         // equal for equal seeds and settings; empty for several runs
//	Partial       string         // how much was done, if the run was interrupted
//	Notes         []string       // explain how to read the figures
type Report = report.Report

// Figure is one number of a Report. It has these fields and methods:
//
//	Key, Name string  // identify it in JSON and CSV, and never change
//	Text      string  // describes it to readers; if it is empty, Name does
//	Value     float64 // NaN or infinite if nothing was measured
//	Unit      string
//	Of        float64 // the total if Value counts some of several cases, as in "4 of 5"; otherwise 0
//	Low, High float64 // the 95 % confidence interval; equal if Value is not an estimate
//	Expected  float64 // the published or derived value
//	Source    string  // the origin of Expected; empty if there is no expected value
//	Clocked   bool    // the value depends on the speed of this machine
//
//	Measured() bool // Value is a finite number
//	Bounded() bool  // it has a confidence interval
//	Label() string  // Text, or otherwise Name
//
// These methods return a changed copy:
//
//	As(key, text string) Figure
//	Renamed(name string) Figure
//	Expect(value float64, source string) Figure
//	Scaled(times, plus float64) Figure
type Figure = report.Figure

// Distribution holds the measured values of one quantity. It has these fields and methods:
//
//	Key, Name, Text, Unit string    // as in Figure
//	Count, Of             int       // the numbers of measured and of possible values
//	Values                []float64 // sorted; an evenly spaced selection if Count is large
//
//	As(key, text string) Distribution // a copy with a key and a description
type Distribution = report.Distribution

// Table holds results that are easier to read in rows. It has these fields:
//
//	Title string
//	Head  []string
//	Rows  [][]string
//
// If it is a part of a wider table, Whole is the title of that table, and its first Repeated columns
// are those of the previous part.
type Table = report.Table

// NamedChart is a chart of a report. It has these fields:
//
//	Report string   // the name of the report
//	Origin []string // how the chart was made, for its files
//	chart.File
type NamedChart = report.NamedChart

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
