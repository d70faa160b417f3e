package chart

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// File is a chart that can be written to files of its own, for papers and other programs.
type File interface {
	// FileKey returns the key of the chart. It is part of the file name.
	FileKey() string
	// SVG returns the chart as a document of its own in light colours, with title and legend. The
	// origin describes in some lines how it was made.
	SVG(origin []string) string
	// CSV returns all values, after a comment with the origin and the axes.
	CSV(origin []string) string
}

const (
	legendLine = 16 // height in pixels
	legendMark = 30 // width in pixels
	titleLine  = 16 // height in pixels
	titleRunes = 52 // that fit into a line
	// legendRunes fit between the mark of a legend and the right edge, even in a wide font.
	legendRunes = 40
)

// legendEntry is one line of a legend: the drawing in front of the text, and the text.
type legendEntry struct{ mark, text string }

// document returns an SVG document with a title, a drawing and a legend below it.
func document(title string, origin []string, high float64, drawing string, legend []legendEntry) string {
	var b strings.Builder
	// Viewers show the element title only as a tooltip, so the text is also drawn, above y = 0.
	heading := wrap(title, titleRunes)
	legend = wrapLegend(legend)
	above := titleLine*len(heading) + 4
	total := above + int(high) + legendLine*len(legend) + 8
	fmt.Fprintf(&b, "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 %d %d %d\" width=\"%[2]d\" height=\"%d\">\n", -above, width, total)
	fmt.Fprintf(&b, "<title>%s</title>\n<desc>%s</desc>\n<style>%s</style>\n%s\n",
		html.EscapeString(title), html.EscapeString(strings.Join(origin, "\n")), lightStyle(), drawing)
	for i, line := range heading {
		fmt.Fprintf(&b, "<text class=\"axis\" x=\"%d\" y=\"%d\" text-anchor=\"middle\">%s</text>\n",
			width/2, titleLine*(i+1)-above, html.EscapeString(line))
	}
	for i, e := range legend {
		y := int(high) + legendLine*i
		fmt.Fprintf(&b, "<g transform=\"translate(%d %d)\">%s</g><text x=\"%d\" y=\"%d\">%s</text>\n",
			marginLeft, y, e.mark, marginLeft+legendMark, y+10, html.EscapeString(e.text))
	}
	return b.String() + "</svg>\n"
}

// wrapLegend continues long entries in further ones without a mark.
func wrapLegend(legend []legendEntry) (lines []legendEntry) {
	for _, e := range legend {
		first := len(lines)
		for _, text := range wrap(e.text, legendRunes) {
			lines = append(lines, legendEntry{text: text})
		}
		lines[first].mark = e.mark
	}
	return lines
}

// wrap breaks a text into at least one line of up to limit runes. It breaks at spaces, and within
// words that are longer than a line.
func wrap(text string, limit int) []string {
	lines := []string{""}
	for word := range strings.FieldsSeq(text) {
		for part := range slices.Chunk([]rune(word), limit) {
			last := &lines[len(lines)-1]
			switch {
			case *last == "":
				*last = string(part)
			case utf8.RuneCountInString(*last)+len(part) < limit:
				*last += " " + string(part)
			default:
				lines = append(lines, string(part))
			}
		}
	}
	return lines
}

var (
	colourVariable = regexp.MustCompile(`--(\w+):(#\w+)`)
	drawingRule    = regexp.MustCompile(`(?:svg text[\w.]*|\.(?:grid|line|mark|sure|band|expected|dotted|base|under|frame|good|bad|gone|faint|s\d|heat\d)[\w,.]*)\{[^}]*\}`)
)

// lightStyle returns the rules of the page that drawings need. Colours are written out, because
// many programs do not support variables.
func lightStyle() string {
	light, _, _ := strings.Cut(style, "@media")
	rules := strings.Join(drawingRule.FindAllString(style, -1), "")
	for _, v := range colourVariable.FindAllStringSubmatch(light, -1) {
		rules = strings.ReplaceAll(rules, "var(--"+v[1]+")", v[2])
	}
	return strings.ReplaceAll(rules, "system-ui,", "")
}

// FileKey implements File.
func (c *Chart) FileKey() string { return fileKey(c.Key, c.Title) }

// FileKey implements File.
func (d *Bands) FileKey() string { return fileKey(d.Key, d.Title) }

var notInKeys = regexp.MustCompile(`[^a-z0-9]+`)

// fileKey returns the key, or one made from the title.
func fileKey(key, title string) string { return cmp.Or(key, KeyOf(title)) }

// KeyOf returns a key made from a text: its letters and digits in lower case, separated by
// underscores.
func KeyOf(text string) string {
	return strings.Trim(notInKeys.ReplaceAllString(strings.ToLower(text), "_"), "_")
}

// SVG implements File.
func (c *Chart) SVG(origin []string) string {
	var drawing strings.Builder
	c.draw(&drawing)
	var legend []legendEntry
	if c.hasLegend() {
		for i := range c.Series {
			entry := legendEntry{text: c.Series[i].Name}
			if len(c.Series[i].Points) > 0 {
				entry.mark = c.legendMark(i)
			}
			legend = append(legend, entry)
		}
	}
	return document(c.Title, withNote(origin, c.Note), height, drawing.String(), legend)
}

// SVG implements File.
func (d *Bands) SVG(origin []string) string {
	var drawing strings.Builder
	high := d.draw(&drawing)
	var legend []legendEntry
	for _, l := range d.Levels {
		legend = append(legend, legendEntry{fmt.Sprintf(`<rect class="%s frame" width="16" height="12"/>`, l.Fill), l.Name})
	}
	if d.Mark != "" {
		legend = append(legend, legendEntry{`<rect class="under" y="8" width="16" height="3"/>`, d.Mark})
	}
	return document(d.Title, withNote(origin, d.Note), high, drawing.String(), legend)
}

// CSV implements File.
func (c *Chart) CSV(origin []string) string {
	rows := [][]string{{"series", "x", "y", "low", "high"}}
	for _, s := range c.Series {
		for _, p := range s.Points {
			row := []string{s.Name, exact(p.X), exact(p.Y), "", ""}
			if p.estimate() {
				row[3], row[4] = exact(p.Low), exact(p.High)
			}
			rows = append(rows, row)
		}
	}
	return table(append([]string{c.Title}, withNote(origin, c.Note)...), []string{"x: " + c.X.title(), "y: " + c.Y.title()}, rows)
}

// CSV implements File.
func (d *Bands) CSV(origin []string) string {
	rows := [][]string{{"row", "from", "to", "level"}}
	for _, r := range d.Rows {
		for _, s := range r.Spans {
			rows = append(rows, []string{r.Name, exact(s.From), exact(s.To), d.Levels[s.Level].Name})
		}
		for _, s := range r.Marks {
			rows = append(rows, []string{r.Name, exact(s.From), exact(s.To), d.Mark})
		}
	}
	return table(append([]string{d.Title}, withNote(origin, d.Note)...), []string{"from, to: " + d.X.title()}, rows)
}

// withNote returns origin followed by the note of a chart, which states what the chart omits.
func withNote(origin []string, note string) []string {
	if note == "" {
		return origin
	}
	return append(slices.Clone(origin), note)
}

// table returns rows as CSV after comment lines.
func table(origin, axes []string, rows [][]string) string {
	var b strings.Builder
	for _, line := range append(origin, axes...) {
		fmt.Fprintf(&b, "# %s\n", strings.ReplaceAll(line, "\n", " "))
	}
	_ = csv.NewWriter(&b).WriteAll(rows) // a strings.Builder returns no errors
	return b.String()
}

func exact(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
