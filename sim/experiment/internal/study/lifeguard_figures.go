package study

import (
	"fmt"
	"math"
	"slices"

	"serf/sim/experiment/internal/report"

	"serf/sim/internal/chart"
)

// lifeguardPublished holds the results of the Lifeguard paper for each of the variants, in percent
// of plain SWIM. It has the same indexes as variants and lifeguardPoint.runs: plain SWIM is first,
// and all of Lifeguard is last.
var lifeguardPublished = []struct{ total, healthy, messages, bytes float64 }{
	{100, 100, 100, 100},
	{67.72, 32.88, 98.46, 90.03},
	{3.00, 6.71, 111.31, 106.52},
	{94.08, 44.57, 100.07, 99.01},
	{1.53, 1.89, 110.59, 97.97},
}

// lifeguardByBlocked holds the paper's number of false positives with plain SWIM, by number of
// blocked members.
var lifeguardByBlocked = map[int]float64{1: 900, 4: 6000, 8: 11300, 12: 23000, 16: 34500, 20: 45500, 24: 59000, 28: 77000, 32: 82000}

const lifeguardSource = "Dadgar, Phillips and Currey 2018"

func lifeguardFigures(r *report.Report, f flavour, g *lifeguardGrid, points []lifeguardPoint) {
	points = slices.DeleteFunc(points, func(p lifeguardPoint) bool { return !p.done() })
	if len(points) == 0 {
		return
	}
	for _, what := range []struct {
		name, key, text string
		value           func(*lifeguardRun) float64
		published       func(variant int) float64
	}{
		{"false positives", "false_positives", "false positives", (*lifeguardRun).totals,
			func(v int) float64 { return lifeguardPublished[v].total }},
		{"those at healthy members", "false_positives_healthy", "false positives at healthy members", (*lifeguardRun).atHealthy,
			func(v int) float64 { return lifeguardPublished[v].healthy }},
		{"packets", "packets", "packets sent", func(r *lifeguardRun) float64 { return float64(r.Packets) },
			func(v int) float64 { return lifeguardPublished[v].messages }},
		{"bytes", "bytes", "bytes sent", func(r *lifeguardRun) float64 { return float64(r.Bytes) },
			func(v int) float64 { return lifeguardPublished[v].bytes }},
	} {
		for v := 1; v < len(variants); v++ {
			var of proportion
			for i := range points {
				of.add(what.value(&points[i].runs[v]), what.value(&points[i].runs[0]))
			}
			if of.whole == 0 {
				continue
			}
			r.Figures = append(r.Figures, of.figure(what.name+", "+variants[v].name).
				As(what.key+"_"+chart.KeyOf(variants[v].name), variants[v].name+": "+what.text+", relative to SWIM").
				Expect(what.published(v), lifeguardSource))
		}
	}
	lifeguardCounts(r, g, points)
	lifeguardCharts(r, g, points)
	r.Notes = append(r.Notes, "A false positive is a failure report about a member that is not blocked. Percentages compare sums over all runs. All variants block the same members. "+
		"The confidence intervals treat the combinations as a random sample, so they are wider than necessary for these combinations.")
	if f == flavourReference {
		r.Notes = append(r.Notes, "The expected values apply to the paper's rules.")
	}
}

func (r *lifeguardRun) totals() float64    { return float64(r.Total) }
func (r *lifeguardRun) atHealthy() float64 { return float64(r.Healthy) }

// lifeguardCounts adds the number of false positives by number of blocked members, by block
// duration and by gap.
func lifeguardCounts(r *report.Report, g *lifeguardGrid, points []lifeguardPoint) {
	published := 0.0
	for _, c := range g.blocked {
		published += lifeguardByBlocked[c]
	}
	for _, c := range g.blocked {
		var each report.Sample
		var of proportion
		for i := range points {
			n := points[i].runs[0].totals()
			if points[i].blocked == c {
				each.Add(n)
				of.add(n, n)
			} else {
				of.add(0, n)
			}
		}
		if len(each.Values) == 0 {
			continue
		}
		r.Figures = append(r.Figures, each.Figure(fmt.Sprintf("false positives in a run of SWIM, %d blocked", c), "").
			As(fmt.Sprintf("swim_blocked_%d", c), fmt.Sprintf("SWIM, %d blocked: false positives per run", c)))
		if of.whole > 0 {
			r.Figures = append(r.Figures, of.figure("their share of all of SWIM's").
				As(fmt.Sprintf("swim_share_blocked_%d", c), fmt.Sprintf("SWIM, %d blocked: share of all SWIM false positives", c)).
				Expect(100*lifeguardByBlocked[c]/published, lifeguardSource+", read from a figure"))
		}
	}
	for _, block := range g.blocks {
		for _, gap := range g.gaps {
			var plain, healthy, full report.Sample
			for i := range points {
				if p := &points[i]; p.block == block && p.gap == gap {
					plain.Add(p.runs[0].totals())
					healthy.Add(p.runs[0].atHealthy())
					full.Add(p.runs[len(variants)-1].totals())
				}
			}
			if len(plain.Values) == 0 {
				continue
			}
			of := fmt.Sprintf(", blocked for %v, free for %v", block, gap)
			cell := func(f report.Figure, key, text string) report.Figure {
				return f.As(chart.KeyOf(fmt.Sprintf("%s %v %v", key, block, gap)), text+of+": false positives per run")
			}
			r.Figures = append(r.Figures, cell(plain.Figure("false positives in a run of SWIM"+of, ""), "swim", "SWIM"),
				cell(healthy.Figure("those at healthy members", ""), "swim healthy", "SWIM, only at healthy members"),
				cell(full.Figure("false positives in a run of Lifeguard"+of, ""), "lifeguard", "Lifeguard"))
		}
	}
}

// lifeguardCharts draws the false positives of each variant by number of blocked members.
func lifeguardCharts(r *report.Report, g *lifeguardGrid, points []lifeguardPoint) {
	for _, what := range []struct {
		title string
		value func(*lifeguardRun) float64
	}{{"False positives", (*lifeguardRun).totals}, {"False positives at healthy members", (*lifeguardRun).atHealthy}} {
		c := chart.Chart{Title: what.title, X: chart.Axis{Label: "blocked members"}, Y: chart.Axis{Label: "per run"}}
		for v := range variants {
			s := chart.Series{Name: variants[v].name}
			for _, blocked := range g.blocked {
				var each report.Sample
				for i := range points {
					if points[i].blocked == blocked {
						each.Add(what.value(&points[i].runs[v]))
					}
				}
				if len(each.Values) > 0 {
					s.Points = append(s.Points, chart.Point{X: float64(blocked), Y: each.Mean()})
				}
			}
			c.Series = append(c.Series, s)
		}
		r.Charts = append(r.Charts, c)
	}
}

// proportion is the ratio of two sums over runs.
type proportion struct {
	parts, wholes []float64
	part, whole   float64
}

func (q *proportion) add(part, whole float64) {
	q.parts, q.wholes = append(q.parts, part), append(q.wholes, whole)
	q.part += part
	q.whole += whole
}

// figure returns the ratio in percent. Its 95 % confidence interval is based on the deviation of
// each run from the ratio. The lower bound is at least 0.
func (q *proportion) figure(name string) report.Figure {
	value := q.part / q.whole
	f := report.Figure{Name: name, Value: 100 * value, Unit: "%"}
	n := len(q.parts)
	if n < 2 {
		return f
	}
	var rest report.Sample
	for i := range q.parts {
		rest.Add(q.parts[i] - value*q.wholes[i])
	}
	half := 100 * report.Student(n-1) * rest.Deviation() * math.Sqrt(float64(n)) / q.whole
	f.Low, f.High = max(0, f.Value-half), f.Value+half
	return f
}
