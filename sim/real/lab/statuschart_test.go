//go:build real

package lab

import (
	"slices"
	"time"

	"serf/sim/internal/chart"
)

// levels are the colours of the statuses.
var levels = []chart.Level{{Name: "alive", Fill: chart.Good}, {Name: "failed", Fill: chart.Bad}, {Name: "left", Fill: chart.Gone}, {Name: "reaped", Fill: chart.Faint}}

// severity orders statuses. The last one hides the others in the chart.
var severity = []string{"", "reaped", "left", "alive", "failed"}

// statusChart returns a chart with a row for each member. Its colour is the most severe status that
// any other member reported.
func (l *lab) statusChart(title string) string {
	end := l.now()
	observations := l.since(0)
	bands := chart.Bands{Title: title, X: chart.Axis{Label: "time", Unit: "s"}, End: end.Seconds(), Levels: levels}
	for _, m := range l.members {
		row := chart.Row{Name: m.name}
		for _, s := range spans(observations, m.name, end) {
			if level := slices.IndexFunc(levels, func(b chart.Level) bool { return b.Name == s.status }); level >= 0 {
				row.Spans = append(row.Spans, chart.Span{From: s.from.Seconds(), To: s.to.Seconds(), Level: level})
			}
		}
		bands.Rows = append(bands.Rows, row)
	}
	return bands.HTML()
}

// span is a time in which the reported status of a member did not change.
type span struct {
	from, to time.Duration
	status   string
}

// spans returns the reported statuses of a member, from the first report to the end.
func spans(observations []observation, name string, end time.Duration) []span {
	reported := make(map[string]string) // by observer
	var list []span
	for _, o := range observations {
		if o.member != name {
			continue
		}
		reported[o.observer] = o.status
		now := ""
		for _, status := range reported {
			if slices.Index(severity, status) > slices.Index(severity, now) {
				now = status
			}
		}
		if n := len(list); n > 0 {
			if list[n-1].status == now {
				continue
			}
			list[n-1].to = o.at
		}
		list = append(list, span{o.at, end, now})
	}
	return list
}
