package experiment

import (
	"context"
	"fmt"
	"time"

	"serf/sim/experiment/internal/report"
)

var valuesScenario = Scenario{
	Name: "values",
	Synopsis: "members change a shared value one by one: " +
		"time until half of the other members have the change, and then all of them",
	For: 10 * time.Minute,
	Run: runValues,
}

// valuesPause is the time between two changes. Gossip about a change ends within it.
const valuesPause = 15 * time.Second

// runValues measures gossip alone. An agent also sends a change directly to up to 1,000 members.
func runValues(ctx context.Context, p Params) (*Report, error) {
	r := &Report{Name: "values", Title: "Spread of shared values", Setting: p.setting(), Seed: p.seed()}
	const name = "db.primary"
	// The first value of a cluster is slower, because a member without values asks only one peer.
	p.values = map[string]string{name: "db.example.com:5432"}
	w, err := p.world(ctx)
	if err != nil {
		return nil, err
	}
	t := p.watch(w)
	p.applyInitialFaults(w)
	var text string // of the last change
	var writer, of, changes int
	var reached arrivals // of the last change
	var half, last, each report.Sample
	w.ObserveValues = func(host int) {
		if host != writer && w.Value(host, name) == text {
			reached.add(host)
		}
	}
	rounds := max(1, int(p.For/valuesPause))
	p.expect(w, time.Duration(rounds)*valuesPause)
	for round := range rounds {
		text = fmt.Sprintf("db%d.example.com:5432", round)
		reached = awaitArrivals(w)
		writer = first(w, round*7, func(i int) bool {
			writer = i
			return w.GossipValues(i, map[string]string{name: text}) == nil
		})
		if !p.run(ctx, w, valuesPause, fmt.Sprintf("change %d of %d", round+1, rounds)) {
			r.Partial = fmt.Sprintf("after %d of %d changes", round, rounds)
			break
		}
		if writer < 0 {
			continue // no member could change the value
		}
		others := reached.of - 1
		of += others
		changes++
		each.Values = append(each.Values, reached.times...)
		half.Reach(reached.times, 0.5, others)
		last.Reach(reached.times, 1, others)
	}
	r.Hash = w.Hash()
	missed := float64(of-len(each.Values)) / float64(changes)
	r.Figures = []Figure{
		p.gossipFigure(&half, "until half of the other members have the change").
			As("values_half", ""),
		last.SlowestFigure("until all have it, for changes that reached all within 15 s", "s").
			As("values_all", ""),
		Figure{Name: "members per change still not reached after 15 s", Value: missed}.
			As("values_missed", ""),
		Figure{Name: "changes", Value: float64(changes)}.
			As("changes", ""),
	}
	r.Distributions = []Distribution{
		each.Distribution("From a change of a value until each other member has it", "s", of).
			As("values_each", ""),
	}
	p.finish(r, t)
	return r, nil
}
