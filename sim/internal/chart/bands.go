package chart

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// Heights in pixels. More rows are lower.
const (
	rowHeightMin  = 3.0
	rowHeightMax  = 15.0
	rowsHeight    = 320.0 // of all rows
	labelDistance = 12.0  // minimum between two row names
	labelWidth    = 58.0
)

// HTML returns the bands as a figure with legend and table.
func (d *Bands) HTML() string {
	var b strings.Builder
	fmt.Fprintf(&b, "<figure><figcaption>%s</figcaption>\n", html.EscapeString(d.Title))
	d.svg(&b)
	d.legend(&b)
	note(&b, d.Note)
	d.table(&b)
	b.WriteString("</figure>\n")
	return b.String()
}

func (d *Bands) svg(b *strings.Builder) {
	var drawing strings.Builder
	high := d.draw(&drawing)
	fmt.Fprintf(b, `<svg viewBox="0 0 %d %s" role="img" aria-label="%s">%s</svg>`+"\n", width, coordinate(high), html.EscapeString(d.Title), drawing.String())
}

// draw writes the content of the SVG and returns its height.
func (d *Bands) draw(b *strings.Builder) (high float64) {
	row := min(rowHeightMax, max(rowHeightMin, rowsHeight/float64(max(1, len(d.Rows)))))
	bottom := 4 + row*float64(len(d.Rows))
	x := newScale(d.X, []float64{0, d.End}, labelWidth, width-marginRight)
	every := int(math.Ceil(labelDistance / row))
	for i := range d.Rows {
		y := 4 + row*float64(i)
		if i%every == 0 {
			fmt.Fprintf(b, `<text x="%s" y="%s" dy=".35em" text-anchor="end">%s</text>`, coordinate(labelWidth-6), coordinate(y+row/2), html.EscapeString(d.Rows[i].Name))
		}
		d.row(b, &d.Rows[i], x, y, row)
	}
	xAxis(b, x, bottom+2, d.X)
	return bottom + marginBelow
}

func (d *Bands) row(b *strings.Builder, r *Row, x scale, y, height float64) {
	gap := min(1, height/6)
	for _, s := range r.Spans {
		from, to := x.at(s.From), x.at(s.To)
		fmt.Fprintf(b, `<rect class="%s" x="%s" y="%s" width="%s" height="%s"><title>%s: %s, %s to %s</title></rect>`,
			d.Levels[s.Level].Fill, coordinate(from), coordinate(y), coordinate(max(0.5, to-from)), coordinate(height-gap),
			html.EscapeString(r.Name), html.EscapeString(d.Levels[s.Level].Name), Number(s.From), Number(s.To))
	}
	under := max(1, height/4)
	for _, s := range r.Marks {
		from, to := x.at(s.From), x.at(s.To)
		fmt.Fprintf(b, `<rect class="under" x="%s" y="%s" width="%s" height="%s"/>`,
			coordinate(from), coordinate(y+height-gap-under), coordinate(max(0.5, to-from)), coordinate(under))
	}
}

func (d *Bands) legend(b *strings.Builder) {
	b.WriteString(`<ul class="legend">`)
	for _, l := range d.Levels {
		fmt.Fprintf(b, `<li><svg viewBox="0 0 16 12" width="16" height="12" aria-hidden="true"><rect class="%s frame" width="16" height="12"/></svg>%s</li>`,
			l.Fill, html.EscapeString(l.Name))
	}
	if d.Mark != "" {
		fmt.Fprintf(b, `<li><svg viewBox="0 0 16 12" width="16" height="12" aria-hidden="true"><rect class="under" y="8" width="16" height="3"/></svg>%s</li>`,
			html.EscapeString(d.Mark))
	}
	b.WriteString("</ul>\n")
}

// table lists the time that each row spent at each level. It omits rows that were always at the
// first.
func (d *Bands) table(b *strings.Builder) {
	head := []string{"Duration (" + d.X.Unit + ")"}
	for _, l := range d.Levels {
		head = append(head, l.Name)
	}
	var rows [][]string
	for i := range d.Rows {
		sums := make([]float64, len(d.Levels))
		for _, s := range d.Rows[i].Spans {
			sums[s.Level] += s.To - s.From
		}
		row, moved := []string{d.Rows[i].Name}, false
		for level, sum := range sums {
			row = append(row, Number(sum))
			moved = moved || (level > 0 && sum > 0)
		}
		if moved {
			rows = append(rows, row)
		}
	}
	if len(rows) > 0 {
		fold(b, head, rows[:min(len(rows), rowsMax)], len(rows))
	}
}
