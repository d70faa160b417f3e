package report

import (
	"fmt"
	"slices"
	"strings"

	"serf/sim/internal/chart"
)

// NamedChart is a chart of a report.
type NamedChart struct {
	Report string
	Origin []string // how the chart was made, for its files
	chart.File
}

// Charts returns all charts of the reports, with all variants. Those of one report have different
// keys, so that their files do not replace each other.
func Charts(reports ...*Report) (list []NamedChart) {
	for _, group := range groups(reports) {
		name, origin, keys := group[0].Name, originOf(group), make(fileKeys)
		for _, c := range append(distributionCharts(group), mergedCharts(group)...) {
			c.Key = keys.unique(c.FileKey())
			if len(group) > besideMax && len(c.Series) > besideMax {
				list = append(list, NamedChart{name, origin, crowded{&c}})
			} else if c.X.Log {
				list = append(list, NamedChart{name, origin, logarithmic{&c}})
			} else {
				list = append(list, NamedChart{name, origin, &c})
			}
		}
		for _, d := range bands(group) {
			d.Key = keys.unique(d.FileKey())
			list = append(list, NamedChart{name, origin, &d})
		}
	}
	return list
}

// originOf describes how the reports were made.
func originOf(group []*Report) []string {
	origin := group[0].madeBy()
	for _, r := range group {
		if r.Variant == variantDifference {
			continue
		}
		about := strings.TrimPrefix(r.Variant+": "+r.Setting, ": ")
		if r.Hash != "" {
			about += ", hash " + r.Hash
		}
		if r.Partial != "" {
			about += ", interrupted: " + r.Partial
		}
		origin = append(origin, about)
	}
	return origin
}

// fileKeys is the set of keys that are in use.
type fileKeys map[string]bool

// unique returns key, with a number if it is in use, and adds the result to the set.
func (used fileKeys) unique(key string) string {
	free := key
	for n := 2; used[free]; n++ {
		free = fmt.Sprintf("%s_%d", key, n)
	}
	used[free] = true
	return free
}

// crowded is a chart with more variants than can be drawn.
type crowded struct{ *chart.Chart }

// SVG draws the first variants, and counts the others in the legend.
func (c crowded) SVG(origin []string) string {
	drawn := withScaleNamed(*c.Chart)
	rest := chart.Series{Name: fmt.Sprintf("%d of %d variants; all are in the CSV", besideMax, len(c.Series))}
	drawn.Series = append(slices.Clone(c.Series[:besideMax]), rest)
	return drawn.SVG(origin)
}

// logarithmic is a chart with a logarithmic x axis. Only the drawing says so, because the values in
// the CSV file do not depend on the scale.
type logarithmic struct{ *chart.Chart }

func (c logarithmic) SVG(origin []string) string {
	drawn := withScaleNamed(*c.Chart)
	return drawn.SVG(origin)
}

// withScaleNamed adds the scale to the label of a logarithmic x axis. Ticks such as 1, 2 and 5 do
// not reveal that scale, which turns a straight line into a curve.
func withScaleNamed(c chart.Chart) chart.Chart {
	if c.X.Log {
		c.X.Label += ", logarithmic axis"
	}
	return c
}
