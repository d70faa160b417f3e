// Package experiment runs scenarios, studies, sweeps and random trials on simulated clusters and
// reports the results. Its API is not stable.
//
// Start with Scenarios and Scenario.Run, or with DrawTrial and Trial.Run. The command cmd/serfsim
// gives access to all of them.
//
// # Model
//
// A Scenario creates a sim.World from Params, lets its members form a cluster, injects the
// configured faults and measures the effect. The result is a Report with figures, distributions
// and charts, which can be written as text, JSON, CSV or HTML.
//
// A Study compares many runs with published results or with each other. A Sweep runs a scenario
// with every combination of some parameter values, or a study in parts. Its shards can run on
// different machines; MergeSweep joins their results. A Trial draws its hosts, network and faults
// from one random seed and checks invariants. A Swarm runs many trials.
//
// Reports, settings, studies and sweeps are implemented in folders of those names below internal.
//
// # Time
//
// All times are virtual, except Figures with Clocked set and the estimates of Progress.
//
// # Concurrency
//
// Studies, sweeps and swarms run several simulated clusters concurrently, each on one goroutine.
// The number of goroutines does not affect the results.
package experiment
