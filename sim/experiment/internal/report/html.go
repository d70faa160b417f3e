package report

import (
	"cmp"
	"fmt"
	"html"
	"io"
	"slices"
	"strings"

	"serf/sim/internal/chart"
)

// besideMax is the maximum number of reports drawn in one chart. More lines are hard to
// distinguish.
const besideMax = 8

// WriteHTML writes the reports as one self-contained page. Reports with the same name are shown
// next to each other.
func WriteHTML(w io.Writer, reports ...*Report) error {
	var b strings.Builder
	heading := "h1"
	for _, group := range groups(reports) {
		writeGroup(&b, group, heading)
		heading = "h2"
	}
	title := "serfsim"
	if len(reports) > 0 {
		title = reports[0].Title
	}
	if len(reports) > 0 {
		fmt.Fprintf(&b, "<p class=\"note\">%s</p>\n", html.EscapeString(strings.Join(reports[0].madeBy(), ", ")))
	}
	return chart.Page(w, title, b.String())
}

// groups returns the reports grouped by name, in the order in which the names first appear.
func groups(reports []*Report) (list [][]*Report) {
	for _, r := range reports {
		i := slices.IndexFunc(list, func(g []*Report) bool { return g[0].Name == r.Name })
		if i < 0 {
			list = append(list, []*Report{r})
		} else {
			list[i] = append(list[i], r)
		}
	}
	return list
}

func writeGroup(b *strings.Builder, group []*Report, heading string) {
	first := group[0]
	fmt.Fprintf(b, "<%s>%s</%[1]s>\n", heading, html.EscapeString(first.Title))
	writeHeads(b, group)
	for _, r := range group {
		for _, t := range turnParts(r.Tables) {
			b.WriteString("<h3>" + html.EscapeString(t.Title) + "</h3>\n" + chart.Table(t.Head, t.Rows))
		}
	}
	if len(first.Figures) > 0 && len(first.Tables) == 0 {
		b.WriteString("<h3>Figures</h3>\n" + figures(group))
	}
	for _, text := range notes(group) {
		fmt.Fprintf(b, "<p class=\"note\">%s</p>\n", html.EscapeString(text))
	}
	shown := group[:min(len(group), besideMax)]
	if len(shown) < len(group) {
		fmt.Fprintf(b, "<p class=\"note\">The charts show the first %d of %d variants. The table lists all of them.</p>\n", len(shown), len(group))
	}
	writeCharts(b, "Distributions", distributionCharts(shown))
	writeCharts(b, "Charts", mergedCharts(shown))
	writeBands(b, shown)
}

// turnParts returns tables with the parts of each wide table as one table. That is turned, so that
// each figure has a row: a dozen long labels are unreadable as headings. A table with more than
// besideColumns rows would be too wide when turned, and stays in parts.
func turnParts(tables []Table) (turned []Table) {
	for _, t := range tables {
		if t.Whole == "" || len(t.Rows) > besideColumns {
			turned = append(turned, t)
			continue
		}
		if len(turned) == 0 || turned[len(turned)-1].Title != t.Whole {
			turned = append(turned, Table{Title: t.Whole, Head: t.rowLabels()})
		}
		whole := &turned[len(turned)-1]
		whole.Rows = append(whole.Rows, transpose(append([][]string{t.Head}, t.Rows...))[t.Repeated:]...)
	}
	return turned
}

// rowLabels returns an empty corner, and for each row a label such as "nodes 5, loss 1%".
func (t *Table) rowLabels() []string {
	labels := []string{""}
	for _, row := range t.Rows {
		parts := make([]string, t.Repeated)
		for i := range parts {
			parts[i] = t.Head[i] + " " + row[i]
		}
		labels = append(labels, strings.Join(parts, ", "))
	}
	return labels
}

// headsMax is the maximum number of settings shown expanded at the top of the page.
const headsMax = 3

// writeHeads writes the settings of the reports.
func writeHeads(b *strings.Builder, group []*Report) {
	if len(group) > headsMax {
		fmt.Fprintf(b, "<details><summary>Settings for the %d variants</summary>\n", len(group))
		defer b.WriteString("</details>\n")
	}
	for _, r := range group {
		writeHead(b, r)
	}
}

func writeHead(b *strings.Builder, r *Report) {
	if r.Variant == variantDifference {
		return
	}
	setting := html.EscapeString(r.Setting)
	if r.Variant != "" {
		setting = "<strong>" + html.EscapeString(r.Variant) + "</strong>: " + setting
	}
	fmt.Fprintf(b, "<p class=\"dim\">%s", setting)
	if r.Hash != "" {
		fmt.Fprintf(b, ", hash %s", html.EscapeString(r.Hash[:min(8, len(r.Hash))]))
	}
	b.WriteString("</p>\n")
	if r.Partial != "" {
		fmt.Fprintf(b, "<p class=\"warn\">Interrupted: %s</p>\n", html.EscapeString(r.Partial))
	}
}

// notes returns the notes of all reports, and a numbered one for each source of expected values.
func notes(group []*Report) (list []string) {
	for i, source := range sources(group) {
		list = append(list, fmt.Sprintf("[%d] %s", i+1, source))
	}
	for _, r := range group {
		for _, n := range r.Notes {
			if !slices.Contains(list, n) {
				list = append(list, n)
			}
		}
	}
	return list
}

// sources returns the different sources of expected values in the table of figures.
func sources(group []*Report) (list []string) {
	for _, r := range group {
		for i := range r.Figures {
			if s := r.Figures[i].Source; s != "" && !slices.Contains(list, s) {
				list = append(list, s)
			}
		}
	}
	return list
}

// besideColumns is the maximum number of reports shown as columns. More reports are shown as rows.
const besideColumns = 6

// figures returns the table of all figures.
func figures(group []*Report) string {
	type place struct {
		name string
		// nth is the index among figures with this name in one report, which may cover several
		// cluster sizes.
		nth int
	}
	columns, head := make(map[place]int), []string{""}
	cells, numbered := [][]string{nil}, sources(group)
	for _, r := range group {
		row, nth := make(map[int]string), make(map[string]int)
		for i := range r.Figures {
			f := &r.Figures[i]
			p := place{f.Name, nth[f.Name]}
			nth[f.Name]++
			if columns[p] == 0 {
				columns[p] = len(head)
				head = append(head, f.Label())
			}
			head[columns[p]] = sharedLabel(head[columns[p]], f.Label())
			row[columns[p]] = f.cell(numbered)
		}
		line := make([]string, len(head))
		line[0] = cmp.Or(r.Variant, "value")
		for k, text := range row { //order-free: each goes to its own place
			line[k] = text
		}
		cells = append(cells, line)
	}
	if isComparison(group) {
		at := func(name string) int { return columns[place{name, 0}] }
		differences, changes := cells[len(cells)-1], changeCells(group[0], group[2], at, len(head))
		for i := range group[0].Figures {
			f := &group[0].Figures[i]
			if k := group[1].counterpart(group[0], i); k >= 0 && !haveSameTotal(f, &group[1].Figures[k]) {
				differences[at(f.Name)], changes[at(f.Name)] = "", ""
			}
		}
		cells = append(cells, changes)
	}
	cells[0] = head
	for i := range cells { // later reports may have more columns
		cells[i] = append(cells[i], make([]string, len(head)-len(cells[i]))...)
	}
	if len(group) <= besideColumns {
		cells = transpose(cells)
	}
	return chart.Table(cells[0], cells[1:])
}

// changeCells returns the line of figures with each difference as a share of its figure in a. at
// returns the place of a figure among the n cells.
func changeCells(a, difference *Report, at func(name string) int, n int) []string {
	line := make([]string, n)
	line[0] = "change"
	for i := range a.Figures {
		f := &a.Figures[i]
		if k := difference.counterpart(a, i); k >= 0 && difference.Figures[k].Measured() {
			line[at(f.Name)] = difference.Figures[k].shareOf(f)
		}
	}
	return line
}

func transpose(cells [][]string) [][]string {
	out := make([][]string, len(cells[0]))
	for i := range out {
		for _, row := range cells {
			out[i] = append(out[i], row[i])
		}
	}
	return out
}

// cell returns the value with its unit, followed by its confidence interval and expected value.
// That has the number of its source.
func (f *Figure) cell(sources []string) string {
	text := f.amount()
	if f.Bounded() {
		text += "\n" + f.bounds()
	}
	if f.Source != "" {
		text += fmt.Sprintf("\nexpected %s [%d]", f.expected(), 1+slices.Index(sources, f.Source))
	}
	return text
}

func writeCharts(b *strings.Builder, heading string, charts []chart.Chart) {
	if len(charts) == 0 {
		return
	}
	fmt.Fprintf(b, "<h3>%s</h3>\n<div class=\"charts\">\n", heading)
	for _, c := range charts {
		c = withScaleNamed(c)
		b.WriteString(c.HTML())
	}
	b.WriteString("</div>\n")
}

func writeBands(b *strings.Builder, group []*Report) {
	list := bands(group)
	if len(list) == 0 {
		return
	}
	b.WriteString("<h3>Members</h3>\n<div class=\"charts wide\">\n")
	for i := range list {
		b.WriteString(list[i].HTML())
	}
	b.WriteString("</div>\n")
}

// bands returns the bands of all reports. Those of variants have the variant in their titles.
func bands(group []*Report) (list []chart.Bands) {
	for _, r := range group {
		for _, d := range r.Bands {
			if r.Variant != "" {
				d.Title += ": " + r.Variant
				variant, _, _ := strings.Cut(r.Variant, ":")
				d.Key += "_" + chart.KeyOf(variant)
			}
			list = append(list, d)
		}
	}
	return list
}

// distributionCharts draws one chart for each distribution name.
func distributionCharts(group []*Report) (list []chart.Chart) {
	for _, r := range group {
		for i := range r.Distributions {
			d := &r.Distributions[i]
			if len(d.Values) == 0 {
				continue
			}
			title := cmp.Or(d.Text, d.Name)
			k := slices.IndexFunc(list, func(c chart.Chart) bool { return c.Title == title })
			if k < 0 {
				k = len(list)
				list = append(list, chart.Chart{Key: d.Key, Title: title, Steps: true, X: chart.Axis{Label: "time", Unit: d.Unit, Free: true},
					Y: chart.Axis{Label: "cumulative share", Unit: "%"}})
			}
			if len(d.Values) < d.Count {
				list[k].Note = fmt.Sprintf("Each line shows at most %d of the measured values, evenly spaced.", distributionMax)
			}
			list[k].Series = append(list[k].Series, d.steps(cmp.Or(r.Variant, "measured")))
		}
	}
	return list
}

// steps returns the cumulative distribution as a step function.
func (d *Distribution) steps(name string) chart.Series {
	s := chart.Series{Name: name, Points: []chart.Point{{X: d.Values[0]}}}
	reached := 100 * float64(d.Count) / float64(d.Of)
	for i, v := range d.Values {
		s.Points = append(s.Points, chart.Point{X: v, Y: reached * float64(i+1) / float64(len(d.Values))})
	}
	return s
}

// mergedCharts draws one chart for each title. If the reports have charts with several lines, each
// line gets a chart of its own that compares the reports.
func mergedCharts(group []*Report) (list []chart.Chart) {
	for _, r := range group {
		for _, c := range r.Charts {
			title, key, several := c.Title, c.Key, r.Variant != "" && len(c.Series) > 1
			for _, s := range c.Series {
				if several {
					c.Title, c.Key = title+": "+s.Name, ""
					if key != "" {
						c.Key = key + "_" + chart.KeyOf(s.Name)
					}
				}
				if r.Variant != "" {
					s.Name = r.Variant
				}
				k := slices.IndexFunc(list, func(o chart.Chart) bool { return o.Title == c.Title })
				if k < 0 {
					k = len(list)
					list = append(list, c)
					list[k].Series = nil
				}
				list[k].Series = append(list[k].Series, s)
			}
		}
	}
	return list
}
