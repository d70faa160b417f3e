package sweep

import (
	"context"
	"time"

	"serf/sim/experiment/internal/report"
	"serf/sim/experiment/internal/setting"
)

// Scenarios is all that sweeps know about scenarios.
type Scenarios struct {
	// Parameters has an entry for each list of values in Sweep. Points are numbered in this order.
	Parameters []Parameter
	Find       func(name string) (Scenario, bool)
	// Pooled says, by the key of a figure, how the samples of several seeds are pooled. Other
	// figures are the mean of the seeds.
	Pooled map[string]Pooling
}

// Pooling says how a figure follows from the samples of all seeds.
type Pooling struct {
	As Statistic
	Of string // the key of the distribution with the samples; empty for Count
}

// Statistic is a way to compute a figure from samples.
type Statistic int

const (
	Mean      Statistic = iota + 1
	NineInTen           // the 90th percentile
	Count               // the number of samples per seed, with a further figure for the sum
)

// label names the statistic in a chart.
func (s Statistic) label() string {
	if s == NineInTen {
		return "90th percentile"
	}
	return "mean"
}

// axisLabel names the statistic at an axis with a unit. Figures without a unit are counts.
func (s Statistic) axisLabel(unit string) string {
	if unit == "" && s != NineInTen {
		return "count, mean of the seeds"
	}
	return s.label()
}

// Parameter is a parameter of all scenarios.
type Parameter struct {
	Name     string
	Fallback string // the default; empty if it depends on the scenario
	Basic    bool   // sweep files always store its values
	Check    func(value string) error
	X        func(value string) float64 // its place in a chart; nil if it is not a number
	Unit     string                     // of X
}

// Scenario runs the points of a sweep.
type Scenario interface {
	// Duration returns the default of the parameter "for".
	Duration() time.Duration
	// Check returns an error if values that are valid alone make no sense together.
	Check(p Point) error
	// Describe describes the cluster of a point.
	Describe(p Point) string
	// Revision counts the corrections that have changed how p is measured. Results of different
	// revisions are not comparable.
	Revision(p Point) int
	// SeedsForInterval returns how many seeds the confidence interval of the figure with a key
	// needs, or 0 if any number suffices. samples is the Count of each seed.
	SeedsForInterval(p Point, key string, samples int) int
	Run(ctx context.Context, p Point) (*report.Report, error)
}

// Point is one run of a scenario.
type Point struct {
	Seed   uint64
	Charts bool
	Values []string // a valid one for each parameter
	// Settings has a value for each protocol parameter that has a list of its own.
	Settings setting.Settings
}
