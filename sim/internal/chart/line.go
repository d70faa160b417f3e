package chart

import (
	"fmt"
	"html"
	"slices"
	"strings"
)

// Size in pixels. The text of a narrow chart is legible on a phone.
const (
	width       = 360
	height      = 235
	marginLeft  = 48
	marginRight = 14
	marginTop   = 26
	marginBelow = 42
)

const (
	colours = 8
	// Lines with up to pointsMarked points have a mark at each. Longer lines have marksSparse
	// marks.
	pointsMarked = 24
	marksSparse  = 5
)

// HTML returns the chart as a figure with legend and table.
func (c *Chart) HTML() string {
	var b strings.Builder
	fmt.Fprintf(&b, "<figure><figcaption>%s</figcaption>\n", html.EscapeString(c.Title))
	c.svg(&b)
	if c.hasLegend() {
		c.legend(&b)
	}
	note(&b, c.fullNote())
	c.table(&b)
	b.WriteString("</figure>\n")
	return b.String()
}

// fullNote returns the note, followed by the meaning of the intervals if the chart draws any.
func (c *Chart) fullNote() string {
	hasInterval := func(s Series) bool { return slices.ContainsFunc(s.Points, Point.estimate) }
	if !slices.ContainsFunc(c.Series, hasInterval) {
		return c.Note
	}
	return strings.TrimSpace(c.Note + " Bars and bands show 95 % intervals.")
}

// hasLegend reports whether the chart needs a legend.
func (c *Chart) hasLegend() bool {
	return len(c.Series) > 1 || (len(c.Series) == 1 && c.Series[0].Expected)
}

func (c *Chart) svg(b *strings.Builder) {
	fmt.Fprintf(b, `<svg viewBox="0 0 %d %d" role="img" aria-label="%s">`, width, height, html.EscapeString(c.Title))
	c.draw(b)
	b.WriteString("</svg>\n")
}

// draw writes the content of the SVG.
func (c *Chart) draw(b *strings.Builder) {
	x, y := c.scales()
	c.axes(b, x, y)
	for i := range c.Series {
		c.line(b, x, y, i)
	}
}

func (c *Chart) scales() (x, y scale) {
	var xs, ys []float64
	for i := range c.Series {
		for _, p := range c.Series[i].Points {
			xs, ys = append(xs, p.X), append(ys, p.Y)
			if p.estimate() {
				ys = append(ys, p.High, max(p.Low, 0))
			}
		}
	}
	return newScale(c.X, xs, marginLeft, width-marginRight), newScale(c.Y, ys, height-marginBelow, marginTop)
}

func (p Point) estimate() bool { return p.Low != 0 || p.High != 0 }

func (c *Chart) axes(b *strings.Builder, x, y scale) {
	for _, v := range y.ticks(5) {
		at := coordinate(y.at(v))
		fmt.Fprintf(b, `<path class="grid" d="M%d %sH%d"/><text x="%d" y="%s" dy=".35em" text-anchor="end">%s</text>`,
			marginLeft, at, width-marginRight, marginLeft-6, at, Number(v))
	}
	xAxis(b, x, height-marginBelow, c.X)
	fmt.Fprintf(b, `<text x="2" y="14" class="axis">%s</text>`, html.EscapeString(c.Y.title()))
}

// xAxis draws the x axis at height y.
func xAxis(b *strings.Builder, x scale, y float64, axis Axis) {
	fmt.Fprintf(b, `<path class="base" d="M%s %sH%s"/>`, coordinate(x.from), coordinate(y), coordinate(x.to))
	for _, v := range x.ticks(6) {
		at := x.at(v)
		fmt.Fprintf(b, `<path class="base" d="M%s %sv4"/><text x="%s" y="%s" text-anchor="middle">%s</text>`,
			coordinate(at), coordinate(y), coordinate(at), coordinate(y+17), Number(v))
	}
	fmt.Fprintf(b, `<text x="%s" y="%s" class="axis" text-anchor="middle">%s</text>`,
		coordinate((x.from+x.to)/2), coordinate(y+35), html.EscapeString(axis.title()))
}

func (c *Chart) line(b *strings.Builder, x, y scale, i int) {
	s := &c.Series[i]
	fmt.Fprintf(b, `<g class="s%d">`, i%colours)
	c.intervals(b, x, y, s)
	fmt.Fprintf(b, `<path class="%s" d="%s"/>`, c.lineClass(i), c.path(x, y, s.Points))
	for k, p := range s.Points {
		if hasMark(k, len(s.Points), i) {
			mark(b, i, x.at(p.X), y.at(p.Y), fmt.Sprintf("%s: %s at %s", s.Name, Number(p.Y), Number(p.X)))
		}
	}
	b.WriteString("</g>")
}

// lineClass returns the classes of line i. A line whose colour an earlier line has is dotted.
func (c *Chart) lineClass(i int) string {
	switch {
	case c.Series[i].Expected:
		return "line expected"
	case i >= colours:
		return "line dotted"
	}
	return "line"
}

// hasMark reports whether point k of n of line i has a mark. The marks of long lines have different
// positions, so that they do not overlap.
func hasMark(k, n, i int) bool {
	if n <= pointsMarked {
		return true
	}
	every := n / marksSparse
	return k%every == (every/2+i*every/colours)%every
}

func (c *Chart) path(x, y scale, points []Point) string {
	var b strings.Builder
	last := ""
	for k, p := range points {
		px, py := coordinate(x.at(p.X)), coordinate(y.at(p.Y))
		switch {
		case k == 0:
			fmt.Fprintf(&b, "M%s %s", px, py)
		case c.Steps:
			fmt.Fprintf(&b, "H%sV%s", px, py)
		case px+" "+py != last:
			fmt.Fprintf(&b, "L%s %s", px, py)
		}
		last = px + " " + py
	}
	return b.String()
}

// intervals draws the confidence intervals: as bars, or as a band if there are many.
func (c *Chart) intervals(b *strings.Builder, x, y scale, s *Series) {
	var above, below strings.Builder
	if !slices.ContainsFunc(s.Points, Point.estimate) {
		return
	}
	// A band would fall to zero at a value that has no interval.
	hasGap := slices.ContainsFunc(s.Points, func(p Point) bool { return p.Y != 0 && p.Low == 0 && p.High == 0 })
	for k := range s.Points {
		p, q := s.Points[k], s.Points[len(s.Points)-1-k]
		if len(s.Points) <= pointsMarked || hasGap {
			if !p.estimate() { // exact, such as a count of 0
				continue
			}
			fmt.Fprintf(b, `<path class="sure" d="M%s %sV%s"/>`, coordinate(x.at(p.X)), coordinate(y.at(p.Low)), coordinate(y.at(p.High)))
			continue
		}
		fmt.Fprintf(&above, "%s,%s ", coordinate(x.at(p.X)), coordinate(y.at(p.High)))
		fmt.Fprintf(&below, "%s,%s ", coordinate(x.at(q.X)), coordinate(y.at(q.Low)))
	}
	if above.Len() > 0 {
		fmt.Fprintf(b, `<polygon class="band" points="%s%s"/>`, above.String(), below.String())
	}
}

// mark draws the shape of line i.
func mark(b *strings.Builder, i int, x, y float64, title string) {
	// Each time that the colours repeat, they get other shapes.
	shape := [colours]string{
		"m-3 0a3 3 0 1 0 6 0a3 3 0 1 0 -6 0z", "m-2.7 -2.7h5.4v5.4h-5.4z", "m0 -3.6l3.4 6h-6.8z", "m0 -3.8l3.8 3.8l-3.8 3.8l-3.8 -3.8z",
		"m-3 -3l6 6m0 -6l-6 6", "m0 3.6l3.4 -6h-6.8z", "m-3.5 0h7m-3.5 -3.5v7", "m-3.5 -1.3h7v2.6h-7z",
	}[(i+i/colours)%colours]
	fmt.Fprintf(b, `<path class="mark" d="M%s %s%s"><title>%s</title></path>`, coordinate(x), coordinate(y), shape, html.EscapeString(title))
}

func (c *Chart) legend(b *strings.Builder) {
	b.WriteString(`<ul class="legend">`)
	for i := range c.Series {
		fmt.Fprintf(b, `<li><svg viewBox="0 0 26 12" width="26" height="12" aria-hidden="true">%s</svg>%s</li>`,
			c.legendMark(i), html.EscapeString(c.Series[i].Name))
	}
	b.WriteString("</ul>\n")
}

// legendMark returns a short piece of line i with its mark.
func (c *Chart) legendMark(i int) string {
	var b strings.Builder
	fmt.Fprintf(&b, `<g class="s%d"><path class="%s" d="M0 6H26"/>`, i%colours, c.lineClass(i))
	mark(&b, i, 13, 6, c.Series[i].Name)
	return b.String() + "</g>"
}

func note(b *strings.Builder, text string) {
	if text != "" {
		fmt.Fprintf(b, "<p class=\"note\">%s</p>\n", html.EscapeString(text))
	}
}
