package report

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// Variants of the reports that Compare returns.
const (
	variantA          = "A"
	variantB          = "B"
	variantDifference = "B − A"
)

// Compare returns a, b and a report with the differences between them. changes describes how the
// parameters of b differ from those of a.
func Compare(a, b *Report, changes string) []*Report {
	a.Variant, b.Variant = variantA, variantB+": "+changes
	d := &Report{Name: a.Name, Title: a.Title, Variant: variantDifference, Setting: "difference", Seed: a.Seed}
	for i := range a.Figures {
		if k := b.counterpart(a, i); k >= 0 {
			d.Figures = append(d.Figures, Difference(&a.Figures[i], &b.Figures[k]))
		}
	}
	return []*Report{a, b, d}
}

// counterpart returns the index of the figure in r that corresponds to figure i of o, or -1.
func (r *Report) counterpart(o *Report, i int) int {
	f := &o.Figures[i]
	for k := range r.Figures {
		g := &r.Figures[k]
		sameKey := f.Key != "" && g.Key == f.Key
		sameNameWithoutKey := f.Key == "" && g.Name == f.Name
		if sameKey || sameNameWithoutKey {
			return k
		}
	}
	return -1
}

// Difference returns b − a. Its 95 % confidence interval combines those of both figures for
// independent measurements (method of variance estimates recovery by Zou and Donner). If neither
// has one, the difference has none. Nor has it one if the error of only one figure is known; see
// GroupedRate and SlowestFigure.
func Difference(a, b *Figure) Figure {
	d := Figure{Key: a.Key, Name: a.Name, Text: sharedLabel(a.Text, b.Text), Unit: a.Unit, Clocked: a.Clocked, Value: b.Value - a.Value}
	if !a.Measured() || !b.Measured() || onlyOneAgrees(a, b) {
		d.Value = math.NaN()
		return d
	}
	if (a.Bounded() && b.lacksInterval()) || (b.Bounded() && a.lacksInterval()) {
		return d
	}
	aLow, aHigh := a.interval()
	bLow, bHigh := b.interval()
	d.Low = d.Value - math.Hypot(b.Value-bLow, aHigh-a.Value)
	d.High = d.Value + math.Hypot(bHigh-b.Value, a.Value-aLow)
	return d
}

// lacksInterval reports whether the error of f is not known. The mean of equal values has the
// error 0.
func (f *Figure) lacksInterval() bool { return !f.Bounded() && f.Low != f.Value }

// interval returns the confidence interval, or twice the value if f has none.
func (f *Figure) interval() (low, high float64) {
	if !f.Bounded() {
		return f.Value, f.Value
	}
	return f.Low, f.High
}

// haveSameTotal reports whether readers may see the difference of two figures. If one run has five
// crashes and the other only two, "-60 %" would suggest that crashes were missed.
func haveSameTotal(a, b *Figure) bool { return a.Of == b.Of }

// isComparison reports whether the reports are the result of Compare.
func isComparison(reports []*Report) bool {
	return len(reports) == 3 && reports[2].Variant == variantDifference
}

// writeComparison writes the result of Compare as one table.
func writeComparison(w io.Writer, a, b, d *Report) {
	writeTitle(w, a.Title, "A: "+a.Setting, "B: "+b.Setting)
	rows := [][]string{{"", "A", "B", "B − A", "95 % interval", "change"}}
	for i := range a.Figures {
		f := &a.Figures[i]
		row := []string{f.Label(), f.amount()}
		if k := b.counterpart(a, i); k >= 0 && onlyOneAgrees(f, &b.Figures[k]) {
			rows = append(rows, row)
			row = []string{b.Figures[k].Label(), "", b.Figures[k].amount()}
		} else if k >= 0 {
			row[0] = sharedLabel(row[0], b.Figures[k].Label())
			row = append(row, b.Figures[k].amount())
			if haveSameTotal(f, &b.Figures[k]) {
				row = append(row, d.Figures[d.counterpart(a, i)].change(f)...)
			}
		}
		rows = append(rows, row)
	}
	for k := range b.Figures {
		if f := &b.Figures[k]; a.counterpart(b, k) < 0 {
			rows = append(rows, []string{f.Label(), "", f.amount()})
		}
	}
	WriteColumns(w, rows)
	for _, r := range []*Report{a, b} {
		for _, note := range r.Notes {
			if !slices.Contains(a.Notes, note) || !slices.Contains(b.Notes, note) {
				writeWrapped(w, "", fmt.Sprintf("%s This applies only to %.1s.", note, r.Variant))
			} else if r == a {
				writeWrapped(w, "", note)
			}
		}
		if r.Partial != "" {
			writeWrapped(w, "", fmt.Sprintf("%.1s was interrupted: %s", r.Variant, r.Partial))
		}
	}
}

// change returns the columns of a difference from the figure a: the difference, its confidence
// interval, and its share of a.
func (f *Figure) change(a *Figure) []string {
	if !f.Measured() {
		return nil
	}
	n := f.notation()
	signed := func(v float64) string {
		text := n.number(v)
		if v > 0 && strings.Trim(text, "0.") != "" {
			return "+" + text
		}
		return strings.Replace(text, "-", "−", 1)
	}
	columns := []string{n.withUnit(signed(f.Value)), "", ""}
	if f.Bounded() {
		columns[1] = signed(f.Low) + " to " + signed(f.High)
	}
	columns[2] = f.shareOf(a)
	return columns
}

// shareOf returns the difference f as a percentage of the figure a, or "" if a is 0.
func (f *Figure) shareOf(a *Figure) string {
	if a.Value == 0 {
		return ""
	}
	percent := math.Round(100 * f.Value / a.Value)
	if percent == 0 {
		return "0 %"
	}
	return fmt.Sprintf("%+.0f %%", percent)
}
