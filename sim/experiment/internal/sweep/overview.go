package sweep

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"serf/sim/experiment/internal/report"
	"serf/sim/internal/chart"
)

// This file makes the report that compares the combinations. In each function, found is indexed by
// combination, and is nil where a combination has no results.

// overview has a table of the figures, and draws each figure by one parameter. Each combination of
// the other parameters is a line.
func (s *Sweep) overview(found []*summary, shard Shard) *report.Report {
	// This comes first, because tables and plot both read the labels.
	unifyLabels(found)
	out := &report.Report{Name: "sweep", Title: "Sweep of " + s.Scenario}
	out.Setting = s.heading(found, shard)
	out.Tables, out.Notes = s.tables(found)
	outdated, points := 0, 0
	for _, sum := range found {
		if sum != nil {
			outdated, points = outdated+sum.outdated, points+sum.seeds-sum.failed
		}
	}
	if outdated > 0 {
		out.Notes = append(out.Notes, outdatedNote(outdated, points, "points"))
	}
	axes, along := s.axes(), s.along()
	if along < 0 {
		return out
	}
	for i, sum := range found {
		if sum == nil || sum.first == nil {
			continue
		}
		x := axes[along].X(s.combination(i)[along])
		for _, f := range sum.order {
			if f := sum.figure(f); f.Measured() {
				plot(out, axes[along].Parameter, s.others(i, along), x, f, s.known.Pooled[f.Key].As)
			}
		}
	}
	// The scale and the order of the charts depend on all their points.
	for i := range out.Charts {
		out.Charts[i].X.Log = spansFactor(out.Charts[i].Series, 8)
	}
	out.Charts = constantLast(out.Charts)
	return out
}

// unifyLabels gives a figure one label, and thus one chart, if only some combinations have faults.
func unifyLabels(found []*summary) {
	var figures []*report.Figure
	used := make(map[string]bool)
	for _, sum := range found {
		for i := 0; sum != nil && i < len(sum.order); i++ {
			figures = append(figures, &sum.order[i])
			used[sum.order[i].Text] = true
		}
	}
	for _, f := range figures {
		if label := report.WithFaults(f.Text); used[label] {
			f.Text = label
		}
	}
}

// heading describes the sweep, and says if only a part of it has results. It names the parameters
// that have one value, since the tables and charts name only the others.
func (s *Sweep) heading(found []*summary, shard Shard) string {
	var fixed []string
	for _, a := range s.axes() {
		if list := *a.values; len(list) == 1 && list[0] != "" {
			fixed = append(fixed, a.Name+" "+list[0])
		}
	}
	text := fmt.Sprintf("%d combinations, seeds %s", s.combinations(), s.Seeds)
	points := 0
	for _, sum := range found {
		if sum != nil {
			points += sum.seeds
		}
	}
	if points < s.Points() {
		text = fmt.Sprintf("only %d of the %d points of %s", points, s.Points(), text)
	}
	if shard.Of > 1 {
		text = fmt.Sprintf("shard %v: %s", shard, text)
	}
	if len(fixed) > 0 {
		text += "; common settings: " + strings.Join(fixed, ", ")
	}
	return text
}

// constantLast moves the charts whose points all have the same value to the end, and gives them a
// note. Without it, the intervals around a rate of 0 look like measured values.
func constantLast(charts []chart.Chart) []chart.Chart {
	var varying, constant []chart.Chart
	for _, c := range charts {
		if isConstant(c) {
			c.Note = "The value is the same at all points. Any bars show its 95 % interval."
			constant = append(constant, c)
		} else {
			varying = append(varying, c)
		}
	}
	return append(varying, constant...)
}

// isConstant reports whether c has several points, and shows the same value for all of them.
func isConstant(c chart.Chart) bool {
	var values []string
	for _, s := range c.Series {
		for _, p := range s.Points {
			values = append(values, chart.Number(p.Y))
		}
	}
	return len(values) > 1 && len(slices.Compact(values)) == 1
}

// along returns the index of the axis by which figures are drawn, or -1. It is the protocol
// parameter with the most values or, if none has several, the other parameter with the most.
func (s *Sweep) along() int {
	axes, along := s.axes(), -1
	// The protocol parameters are at the end of axes. The first pass covers only these, and the
	// second pass covers all axes.
	for _, from := range []int{len(s.known.Parameters), 0} {
		for k := from; k < len(axes); k++ {
			n := len(axes[k].list())
			canBeDrawn := axes[k].X != nil && n > 1
			if canBeDrawn && (along < 0 || n > len(axes[along].list())) {
				along = k
			}
		}
		if along >= 0 {
			break
		}
	}
	return along
}

// others names the values of combination i, except for the parameter with index but. The name is
// empty if no other parameter varies.
func (s *Sweep) others(i, but int) string {
	var name strings.Builder
	list := s.combination(i)
	for k, a := range s.axes() {
		if k != but && len(a.list()) > 1 {
			name.WriteString(", " + a.Name + " " + list[k])
		}
	}
	return strings.TrimPrefix(name.String(), ", ")
}

// plot adds a value to the chart of its figure. A series without a name gets that of the statistic.
func plot(r *report.Report, along *Parameter, series string, x float64, f report.Figure,
	as Statistic,
) {
	title := f.Label()
	k := slices.IndexFunc(r.Charts, func(c chart.Chart) bool { return c.Title == title })
	if k < 0 {
		k = len(r.Charts)
		r.Charts = append(r.Charts, chart.Chart{
			Key: f.Key, Title: title,
			X: chart.Axis{Label: along.Name, Unit: along.Unit},
			Y: chart.Axis{Label: as.axisLabel(f.Unit), Unit: f.Unit},
		})
	}
	c, series := &r.Charts[k], cmp.Or(series, as.label())
	j := slices.IndexFunc(c.Series, func(s chart.Series) bool { return s.Name == series })
	if j < 0 {
		j = len(c.Series)
		c.Series = append(c.Series, chart.Series{Name: series})
	}
	points := &c.Series[j].Points
	at, _ := slices.BinarySearchFunc(*points, x, func(p chart.Point, x float64) int {
		return cmp.Compare(p.X, x)
	})
	*points = slices.Insert(*points, at, chart.Point{X: x, Y: f.Value, Low: f.Low, High: f.High})
}

// spansFactor reports whether all X values are positive and the largest is at least factor times
// the smallest.
func spansFactor(list []chart.Series, factor float64) bool {
	low, high := 0.0, 0.0
	for _, s := range list {
		for _, p := range s.Points {
			if p.X <= 0 {
				return false
			}
			if low == 0 || p.X < low {
				low = p.X
			}
			high = max(high, p.X)
		}
	}
	return low > 0 && high >= factor*low
}
