package report

import (
	"math"
	"strconv"
	"strings"
)

// notation is the unit and the precision with which a figure is shown to readers. JSON and CSV have
// the exact values, in the unit of the figure.
type notation struct {
	unit   string
	factor float64 // from the unit of the figure to this one
	place  int     // of the last digit: 0 for units, -1 for tenths
}

// significantDigits is the precision of a value without a confidence interval. A narrow interval
// allows one more digit.
const significantDigits = 3

// notation returns the notation for f and its confidence interval.
func (f *Figure) notation() notation { return f.notationFor(f.size()) }

// size returns the largest amount that is shown for f.
func (f *Figure) size() float64 {
	low, high := f.interval()
	return max(math.Abs(f.Value), math.Abs(low), math.Abs(high))
}

// notationFor is like notation, but chooses the unit that suits the amount largest.
func (f *Figure) notationFor(largest float64) notation {
	n := notation{unit: f.Unit, factor: 1}
	if period, isRate := strings.CutPrefix(f.Unit, "1/"); isRate {
		n.unit = "/" + period // "0 1/day" reads like two numbers
	}
	switch bytes := f.Unit == "B" || f.Unit == "B/s"; {
	case !(largest > 0):
		return n
	case f.Unit == "s" && largest < 1:
		n.unit, n.factor = "ms", 1e3
	case bytes && largest >= 1e7:
		n.unit, n.factor = "M"+f.Unit, 1e-6
	case bytes && largest >= 1e4:
		n.unit, n.factor = "k"+f.Unit, 1e-3
	}
	size := f.size()
	if !(size > 0) {
		return n
	}
	n.place = firstPlace(size*n.factor) - significantDigits + 1
	if f.Bounded() {
		low, high := f.interval()
		// The last digit is worth a thirtieth to a third of the uncertainty.
		n.place = max(n.place-1, firstPlace(math.Abs(high-low)/2*n.factor/3))
		return n
	}
	n.place = min(n.place, 0) // counts are exact
	for n.place < 0 && strings.HasSuffix(n.number(f.Value), "0") {
		n.place++
	}
	return n
}

// firstPlace returns the place of the first digit of v, which must be positive.
func firstPlace(v float64) int { return int(math.Floor(math.Log10(v))) }

// number returns v without the unit.
func (n notation) number(v float64) string {
	step := math.Pow10(n.place)
	v = math.Round(v*n.factor/step) * step
	if v == 0 {
		return "0"
	}
	return strconv.FormatFloat(v, 'f', max(0, -n.place), 64)
}

func (n notation) withUnit(number string) string { return strings.TrimSpace(number + " " + n.unit) }

// amount returns the value with its unit.
func (f *Figure) amount() string {
	if !f.Measured() {
		return NotMeasured
	}
	n := f.notation()
	return n.withUnit(n.number(f.Value)) + f.total()
}

// total returns the end of "4 of 5", or "" if f does not count some of several cases.
func (f *Figure) total() string {
	if f.Of == 0 {
		return ""
	}
	return " of " + (&Figure{Value: f.Of}).amount()
}

// bounds returns the confidence interval, in the unit of amount.
func (f *Figure) bounds() string {
	n := f.notation()
	return "95 %: " + n.number(f.Low) + " to " + n.number(f.High)
}

// Estimates returns the cells for one column of a table: each value with its confidence interval.
// All cells have the same unit, so that readers can compare the numbers.
func Estimates(column ...Figure) []string {
	largest := 0.0
	for _, f := range column {
		if f.Measured() {
			largest = max(largest, f.size())
		}
	}
	cells := make([]string, len(column))
	for i, f := range column {
		cells[i] = f.estimate(largest)
	}
	return cells
}

// estimate returns one cell of Estimates.
func (f *Figure) estimate(largest float64) string {
	if !f.Measured() {
		return NotMeasured
	}
	n := f.notationFor(largest)
	text := n.withUnit(n.number(f.Value)) + f.total()
	if f.Bounded() {
		text += " (" + n.number(f.Low) + " to " + n.number(f.High) + ")"
	}
	return text
}

// expected returns the expected value with its unit.
func (f *Figure) expected() string { return (&Figure{Value: f.Expected, Unit: f.Unit}).amount() }
