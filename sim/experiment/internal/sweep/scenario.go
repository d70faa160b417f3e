package sweep

import (
	"context"
	"time"

	"serf/sim/experiment/internal/report"
)

// Scenarios is all that sweeps know about scenarios.
type Scenarios struct {
	// Parameters has an entry for each list of values in Sweep. Points are numbered in this order.
	Parameters []Parameter
	Find       func(name string) (Scenario, bool)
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
	Run(ctx context.Context, p Point) (*report.Report, error)
}

// Point is one run of a scenario.
type Point struct {
	Seed   uint64
	Charts bool
	Values []string // a valid one for each parameter
}
