// Package report holds the results of scenarios and studies, estimates figures from samples, and
// writes reports as text, JSON, CSV or HTML. A Report is plain data that its author fills in. The
// package does not know how anything was measured.
package report

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"

	"serf/sim/internal/chart"
)

// Distribution holds the measured values of one quantity.
type Distribution struct {
	// Key, Name and Text are like those of Figure.
	Key  string `json:"key,omitempty"`
	Name string `json:"name"`
	Text string `json:"text,omitempty"`
	Unit string `json:"unit"`
	// Count is the number of measured values. Of is the number of possible values: for example,
	// some events never reach all members.
	Count int `json:"count"`
	Of    int `json:"of"`
	// Values are sorted. If there were more than distributionMax values, it holds an evenly spaced
	// selection.
	Values []float64 `json:"values"`
}

// As returns a copy of d with a key and a description.
func (d Distribution) As(key, text string) Distribution {
	d.Key, d.Text = key, text
	return d
}

// Table holds results that are easier to read in rows.
type Table struct {
	Title string     `json:"title"`
	Head  []string   `json:"head"`
	Rows  [][]string `json:"rows"`
	// Whole is set if the table is a part of a wider one, and is the title of that. Consecutive parts
	// have the same rows, and their first Repeated columns are equal.
	Whole    string `json:"-"`
	Repeated int    `json:"-"`
}

// Report is the result of a scenario or study. It contains plain data that can be printed, stored
// by a sweep or drawn on a page.
type Report struct {
	Name  string `json:"name"`
	Title string `json:"title"`
	// Variant distinguishes the report from others with the same name, for example "loss 5%". It is
	// empty for a single report.
	Variant string   `json:"variant,omitempty"`
	Setting string   `json:"setting"`
	Figures []Figure `json:"figures"`
	// Tables, if there are any, are shown instead of the figures. JSON and CSV always contain the
	// figures.
	Tables []Table `json:"tables,omitempty"`
	// Distributions, Charts and Bands are shown on HTML pages. Those with the same name or title in
	// several reports are drawn in one chart.
	Distributions []Distribution `json:"distributions,omitempty"`
	Charts        []chart.Chart  `json:"charts,omitempty"`
	Bands         []chart.Bands  `json:"bands,omitempty"`
	// Seed is the random seed or range of seeds.
	Seed string `json:"seed,omitempty"`
	// Command and Version are the command line that created the report, and the version of the
	// program.
	Command string `json:"command,omitempty"`
	Version string `json:"version,omitempty"`
	// Hash identifies the run. Runs with equal seeds and settings have equal hashes. It is empty
	// for results of several runs.
	Hash string `json:"hash,omitempty"`
	// Partial states how much was done if the run was interrupted.
	Partial string `json:"partial,omitempty"`
	// Notes explain how to read the figures.
	Notes []string `json:"notes,omitempty"`
}

// Formats lists the formats that Write supports.
var Formats = []string{"text", "json", "csv"}

// Write writes the reports one after the other in one of the Formats. In JSON, several
// reports form an array.
func Write(w io.Writer, format string, reports ...*Report) error {
	switch format {
	case "text":
		if isComparison(reports) {
			writeComparison(w, reports[0], reports[1], reports[2])
			fmt.Fprintf(w, "\n%s\n", strings.Join(reports[0].madeBy(), "\n"))
			return nil
		}
		for i, r := range reports {
			if i > 0 {
				fmt.Fprintln(w)
			}
			r.writeText(w)
			if lines := r.origin(i == len(reports)-1); len(lines) > 0 {
				fmt.Fprintf(w, "\n%s\n", strings.Join(lines, "\n"))
			}
		}
		return nil
	case "json":
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		if len(reports) == 1 {
			return e.Encode(reports[0])
		}
		return e.Encode(reports)
	case "csv":
		return writeCSV(w, reports)
	}
	return fmt.Errorf("experiment: unknown format %q: use text, json or csv", format)
}

// origin returns the hash and, after the last report of a command, the command and its version.
func (r *Report) origin(last bool) (lines []string) {
	if r.Hash != "" {
		lines = append(lines, "hash "+r.Hash)
	}
	if last {
		lines = append(lines, r.madeBy()...)
	}
	return lines
}

// madeBy returns the command and the version, as far as they are known.
func (r *Report) madeBy() (lines []string) {
	for _, line := range [][2]string{{"command", r.Command}, {"version", r.Version}} {
		if line[1] != "" {
			lines = append(lines, line[0]+" "+line[1])
		}
	}
	return lines
}

func writeCSV(w io.Writer, reports []*Report) error {
	c := csv.NewWriter(w)
	// Flush reports the errors of all writes.
	_ = c.Write([]string{"report", "variant", "name", "value", "unit", "low", "high", "expected", "source", "setting", "interrupted",
		"key", "seed", "command", "version", "of"})
	for _, r := range reports {
		for _, f := range r.Figures {
			_ = c.Write([]string{r.Name, r.Variant, f.Name, cell(f.Measured(), f.Value), f.Unit, cell(f.Bounded(), f.Low), cell(f.Bounded(), f.High),
				cell(f.Source != "", f.Expected), f.Source, r.Setting, r.Partial,
				f.Key, r.Seed, r.Command, r.Version, cell(f.Of != 0, f.Of)})
		}
	}
	c.Flush()
	return c.Error()
}

// cell formats v, or returns an empty cell if there is no value.
func cell(there bool, v float64) string {
	if !there {
		return ""
	}
	return Number(v)
}

func Number(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }

// Short formats v with four significant digits and without an exponent.
func Short(v float64) string {
	if v >= 10000 || v <= -10000 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return chart.Number(v)
}

// Find returns the first figure whose name contains part, or an empty one.
func Find(r *Report, part string) Figure {
	for _, f := range r.Figures {
		if strings.Contains(f.Name, part) {
			return f
		}
	}
	return Figure{}
}

// TimeAxis is the X axis of charts over time.
var TimeAxis = chart.Axis{Label: "time", Unit: "s"}
