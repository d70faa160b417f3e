package chart

import (
	"fmt"
	"html"
	"slices"
	"strings"
)

// rowsMax bounds the rows of a table, for readability.
const rowsMax = 40

// table writes the values of the chart as a collapsed table.
func (c *Chart) table(b *strings.Builder) {
	if len(c.Series) == 0 {
		return
	}
	if c.sameX() {
		c.wideTable(b)
		return
	}
	c.longTable(b)
}

// sameX reports whether all lines have the same X values.
func (c *Chart) sameX() bool {
	first := c.Series[0].Points
	for i := range c.Series {
		if !slices.EqualFunc(c.Series[i].Points, first, func(a, b Point) bool { return a.X == b.X }) {
			return false
		}
	}
	return true
}

// wideTable has a column for each line.
func (c *Chart) wideTable(b *strings.Builder) {
	head := []string{c.X.title()}
	for i := range c.Series {
		head = append(head, c.Series[i].Name)
	}
	var rows [][]string
	for _, k := range selectRows(len(c.Series[0].Points)) {
		row := []string{Number(c.Series[0].Points[k].X)}
		for i := range c.Series {
			row = append(row, c.Series[i].Points[k].text())
		}
		rows = append(rows, row)
	}
	fold(b, head, rows, len(c.Series[0].Points))
}

// longTable lists the lines one after the other.
func (c *Chart) longTable(b *strings.Builder) {
	var rows [][]string
	all := 0
	for i := range c.Series {
		s := &c.Series[i]
		all += len(s.Points)
		for _, k := range selectRows(len(s.Points)) {
			rows = append(rows, []string{s.Name, Number(s.Points[k].X), s.Points[k].text()})
		}
	}
	fold(b, []string{"", c.X.title(), c.Y.title()}, rows, all)
}

// text formats the value with its confidence interval.
func (p Point) text() string {
	if !p.estimate() {
		return Number(p.Y)
	}
	return fmt.Sprintf("%s (%s to %s)", Number(p.Y), Number(p.Low), Number(p.High))
}

// selectRows selects up to rowsMax of n rows, including the first and the last.
func selectRows(n int) []int {
	var list []int
	count := min(n, rowsMax)
	for i := range count {
		list = append(list, i*(n-1)/max(1, count-1))
	}
	return list
}

// fold writes a collapsed table. all is the number of rows from which they were selected.
func fold(b *strings.Builder, head []string, rows [][]string, all int) {
	summary := "Numbers"
	if len(rows) < all {
		summary = fmt.Sprintf("Numbers (%d of %d rows)", len(rows), all)
	}
	fmt.Fprintf(b, "<details><summary>%s</summary>\n%s</details>\n", summary, Table(head, rows))
}

// Table returns an HTML table that scrolls horizontally if it is too wide. The first column has the
// names of the rows. Further lines of a cell are in small type.
func Table(head []string, rows [][]string) string {
	var b strings.Builder
	b.WriteString(`<div class="table" tabindex="0"><table><thead><tr>`)
	for _, h := range head {
		fmt.Fprintf(&b, `<th scope="col">%s</th>`, html.EscapeString(h))
	}
	b.WriteString("</tr></thead><tbody>\n")
	for _, row := range rows {
		for i, cell := range row {
			if i == 0 {
				fmt.Fprintf(&b, `<tr><th scope="row">%s</th>`, html.EscapeString(cell))
			} else {
				first, rest, _ := strings.Cut(html.EscapeString(cell), "\n")
				if rest != "" {
					rest = "<small>" + strings.ReplaceAll(rest, "\n", "<br>") + "</small>"
				}
				fmt.Fprintf(&b, "<td>%s%s</td>", first, rest)
			}
		}
		b.WriteString("</tr>\n")
	}
	b.WriteString("</tbody></table></div>\n")
	return b.String()
}
