package main

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"serf/agent/rpc"
	"serf/cmd/internal/display"
)

// memberCell returns the value of one column.
type memberCell func(rpc.Member) string

type memberColumn struct {
	name string
	cell memberCell
}

// memberColumns are the columns that can be chosen, in the order of the help text.
var memberColumns = []memberColumn{
	{"name", func(m rpc.Member) string { return m.Name }},
	{"addr", display.Address},
	{"ip", func(m rpc.Member) string { return m.Addr.String() }},
	{"port", func(m rpc.Member) string { return strconv.Itoa(int(m.Port)) }},
	{"status", func(m rpc.Member) string { return m.Status }},
	{"tags", func(m rpc.Member) string { return display.Tags(m.Tags) }},
	{"protocol", func(m rpc.Member) string { return strconv.Itoa(int(m.DelegateCur)) }},
}

// tagColumn is the prefix of a column that shows one tag.
const tagColumn = "tag:"

// emptyCell represents an empty value, so that each line has the same number of cells.
const emptyCell = "-"

// chosenColumns returns the cells for a comma-separated list of columns.
func chosenColumns(names string) ([]memberCell, error) {
	var cells []memberCell
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(memberColumns, func(c memberColumn) bool { return c.name == name })
		tag, isTag := strings.CutPrefix(name, tagColumn)
		switch {
		case i >= 0:
			cells = append(cells, memberColumns[i].cell)
		case isTag && tag != "":
			cells = append(cells, func(m rpc.Member) string { return m.Tags[tag] })
		default:
			return nil, failure("Invalid column: %q. Valid columns are %s", name, columnNames())
		}
	}
	return cells, nil
}

// columnNames lists the columns for help texts.
func columnNames() string {
	var b strings.Builder
	for _, c := range memberColumns {
		b.WriteString(c.name + ", ")
	}
	return b.String() + tagColumn + "<key>"
}

// chosenRows returns a row with cells for each member.
func chosenRows(members []rpc.Member, cells []memberCell) [][]string {
	rows := make([][]string, len(members))
	for i, m := range members {
		for _, cell := range cells {
			rows[i] = append(rows[i], cmp.Or(printable(cell(m)), emptyCell))
		}
	}
	return rows
}
