package sweep

import (
	"fmt"
	"math"
	"slices"

	"serf/sim/experiment/internal/report"
)

// tableFigures is the number of figures that fit into the width of one table.
const tableFigures = 3

// column has the values of one figure, by combination.
type column struct {
	name, label string
	figures     []report.Figure // not measured where a combination lacks the figure
	cells       []string
}

// varies reports whether the figure differs between the combinations that have results.
func (c column) varies(found []*summary) bool {
	cells := make(map[string]bool)
	for i, sum := range found {
		if sum != nil {
			cells[c.cells[i]] = true
		}
	}
	return len(cells) > 1
}

// tables returns the figures with one row for each combination, and notes on how to read them.
// Figures that are equal in all combinations get no column, but one row in a last table. There is
// no table for one combination.
func (s *Sweep) tables(found []*summary) (tables []report.Table, notes []string) {
	var rows []int // the combinations with results
	incomplete := 0
	for i, sum := range found {
		if sum != nil {
			rows = append(rows, i)
		}
		if sum == nil || sum.seeds-sum.failed < s.seeds() {
			incomplete++
		}
	}
	if len(rows) < 2 {
		return nil, nil
	}
	var columns []column
	equal := report.Table{Title: "Same in all combinations", Head: []string{"figure", "value"}}
	for _, c := range columnsOf(found) {
		if c.varies(found) {
			columns = append(columns, c)
		} else {
			equal.Rows = append(equal.Rows, []string{c.label, c.cells[rows[0]]})
		}
	}
	if incomplete > 0 {
		notes = append(notes, fmt.Sprintf("%d of %d combinations are missing results for some seeds.", incomplete, len(found)))
	}
	parts := slices.Collect(slices.Chunk(columns, tableFigures))
	for i, part := range parts {
		const whole = "Figures by combination, with their 95 % intervals"
		title := whole
		if len(parts) > 1 {
			title += fmt.Sprintf(" (%d of %d)", i+1, len(parts))
		}
		t := s.table(title, rows, part)
		t.Whole = whole
		t.Repeated = len(t.Head) - len(part)
		tables = append(tables, t)
	}
	if len(equal.Rows) > 0 {
		tables = append(tables, equal)
	}
	return tables, notes
}

// columnsOf returns a column for each figure that any combination has.
func columnsOf(found []*summary) (columns []column) {
	for i, sum := range found {
		if sum == nil {
			continue
		}
		for _, f := range sum.order {
			k := slices.IndexFunc(columns, func(c column) bool { return c.name == f.Name })
			if k < 0 {
				k = len(columns)
				columns = append(columns, column{name: f.Name, label: f.Label(), figures: slices.Repeat([]report.Figure{{Value: math.NaN()}}, len(found))})
			}
			columns[k].figures[i] = sum.figure(f)
		}
	}
	for k := range columns {
		columns[k].cells = report.Estimates(columns[k].figures...)
	}
	return columns
}

// table returns the columns for the given combinations, after the parameters that vary.
func (s *Sweep) table(title string, combinations []int, columns []column) report.Table {
	t := report.Table{Title: title}
	var varying []int
	for k, a := range s.axes() {
		if len(a.list()) > 1 {
			varying, t.Head = append(varying, k), append(t.Head, a.Name)
		}
	}
	for _, c := range columns {
		t.Head = append(t.Head, c.label)
	}
	for _, i := range combinations {
		var row []string
		values := s.combination(i)
		for _, k := range varying {
			row = append(row, values[k])
		}
		for _, c := range columns {
			row = append(row, c.cells[i])
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}
