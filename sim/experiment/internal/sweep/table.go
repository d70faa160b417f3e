package sweep

import (
	"cmp"
	"fmt"
	"slices"

	"serf/sim/experiment/internal/report"
)

// tableFigures is the number of figures that fit into the width of one table.
const tableFigures = 3

// column has the cells of one figure, by combination.
type column struct {
	name, label string
	cells       map[int]string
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

// tables returns the figures with one row for each combination, and notes on how to read them. Only
// figures that differ between combinations get a column. There is no table for one combination.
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
	all := columnsOf(found)
	columns := slices.DeleteFunc(slices.Clone(all), func(c column) bool { return !c.varies(found) })
	switch {
	case len(columns) == 0:
		columns = all
	case len(columns) < len(all):
		notes = append(notes, "Figures that are equal in all combinations have no column.")
	}
	if incomplete > 0 {
		notes = append(notes, fmt.Sprintf("%d of %d combinations lack the results of some seeds.", incomplete, len(found)))
	}
	for part := range slices.Chunk(columns, tableFigures) {
		title := "Continued"
		if len(tables) == 0 {
			title = "Figures by combination, with their 95 % intervals"
		}
		tables = append(tables, s.table(title, rows, part))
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
				columns = append(columns, column{f.Name, f.Label(), make(map[int]string)})
			}
			columns[k].cells[i] = report.Estimate(sum.figure(f))
		}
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
			row = append(row, cmp.Or(c.cells[i], report.NotMeasured))
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}
