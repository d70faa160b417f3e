package experiment

import "serf/sim/experiment/internal/report"

// This file decides which means get a confidence interval. The formula needs independent samples,
// and enough of them to include the rare and long delays. The limits below were found by counting
// how many intervals contain the mean of all runs, as the tests of this file do.
//
// Correlated samples would also make an interval too narrow. For example, many members report the
// same false failure. The following figures therefore have no interval in a single run, and need a
// sweep of 2 seeds: reports of false failures, unless there were none; with faults, the time until
// all members have reported a crash; and with HashiCorp's rules, that of gossipFigure. For the
// figures that need more seeds, see seedsForInterval. Updates are events, queries, or changes of
// tags or values, totalled across all seeds.
//
// For the same reason, the study serf omits the interval for "periodic gossip only" if -runs
// exceeds the number of members.

// gossipFigure returns the mean of the times until half of the members have an update.
func (p *Params) gossipFigure(times *report.Sample, name string) Figure {
	f := times.Figure(name, "s")
	// Members that gossip only at regular intervals keep their phases, so a whole run is faster or
	// slower than another one.
	if p.HashiCorp > 0 || p.gossipStalls() {
		return report.WithoutInterval(f)
	}
	return f
}

// agreementFigure removes the interval from the mean of a few partitions if members have
// HashiCorp's rules. A rare split then waits for a reconnect, which takes ten times longer.
//
// HashiCorp Serf itself varies as much: in ten runs on the simulator's network model, its library
// took 6 to 101 s, or 48 ± 10 s on average, to form a cluster of 100 members with 20 % loss.
func (p *Params) agreementFigure(f Figure) Figure {
	if p.HashiCorp > 0 {
		return report.WithoutInterval(f)
	}
	return f
}

// stallNodes is the size below which a few lost packets, or a detour through another zone, can
// keep an update from half of the members.
const stallNodes = 10

// stallLoss is the packet loss above which gossip also stalls in larger clusters.
const stallLoss = 0.1

// gossipStalls reports whether a few updates need far longer than the others to reach half of the
// members. If all first packets of one event in a thousand are lost, that event takes a hundred
// times longer. It adds a tenth to the mean, but most runs do not see it.
func (p *Params) gossipStalls() bool {
	if p.injectsFaults() {
		return true // a fault may affect the sender
	}
	if p.HashiCorp == 1 {
		return false // every update waits for the next gossip
	}
	return p.Loss > stallLoss || (p.Nodes < stallNodes && (p.Loss > 0 || p.Zones > 1))
}

const (
	// skewedSeeds is the number of seeds for a figure that is many times higher in a few runs. With
	// five seeds, only eight of ten intervals contain the mean time to agree after a partition.
	skewedSeeds = 20
	// reconnectSeeds replaces it for the time to agree with HashiCorp's rules: see agreementFigure.
	reconnectSeeds = 300
	// slowestSamples is the number of updates for the time until the slowest members have one.
	slowestSamples = 800
	// stallSamples is the number of updates for the figure of gossipFigure, if gossip stalls.
	stallSamples = 4000
)

// seedsForInterval returns how many seeds a sweep of a scenario needs for the confidence interval
// of the figure with a key. It returns 0 if any number suffices. samples is the number of updates
// that each seed measures.
func (p *Params) seedsForInterval(scenario, key string, samples int) int {
	seedsFor := func(total int) int { return max(skewedSeeds, (total-1)/max(1, samples)+1) }
	if key == "agreement" && p.HashiCorp > 0 {
		return reconnectSeeds
	}
	switch key {
	case "agreement", "join_packets", "join_bytes", "rotation", "rotation_p90":
		return skewedSeeds
	case "packets", "packet_bytes", "stream_bytes":
		if scenario == "faults" {
			return skewedSeeds
		}
	case "event_p99", "event_last", "tags_all", "values_all":
		return seedsFor(slowestSamples)
	case "event_half", "tags_half", "values_half", "response_half":
		if p.gossipStalls() {
			return seedsFor(stallSamples)
		}
	}
	return 0
}
