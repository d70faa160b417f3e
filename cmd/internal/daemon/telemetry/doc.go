// Package telemetry aggregates metrics in intervals of 10 s and sends them to statsd and statsite.
//
// Start with Start. Dump prints the last minute, Close stops it.
//
// # Model
//
// The agent counts. At the end of each interval, this package reads the counters with Config.Read
// and stores what has changed:
//
//	gauge     the current value
//	counter   the increase of a total, if any
//	sample    measured values: count, sum, minimum, maximum
//
// Dump also reads them, so that it includes the current interval. Without sinks, an idle agent
// needs one reading in 10 s.
//
// # Sinks
//
// Counters and the values of [agent.Agent.TakeSamples] are sent twice a second. Gauges and other
// samples of a Collector are sent at the end of an interval. Each sink has a bounded queue and a
// goroutine, which reconnects after an error with a backoff of 1 s to a minute. If a queue is full,
// its oldest lines are dropped and counted in agent.telemetry.dropped.
//
// # Names
//
// A name consists of "serf-agent." and parts with dots between them. With a sink, the host name
// follows the prefix in names of gauges. Characters with a meaning for sinks are replaced by "_".
//
// # Concurrency
//
// All methods are safe for concurrent use.
package telemetry
