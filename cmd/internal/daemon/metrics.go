package daemon

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"serf/cmd/internal/daemon/telemetry"
)

// metrics are the metrics of the last minute.
type metrics struct {
	*telemetry.Telemetry
	printing atomic.Bool
}

// print writes the metrics to w in a separate goroutine. While a reader blocks an earlier call, it
// does nothing.
func (m *metrics) print(w io.Writer) {
	if !m.printing.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer m.printing.Store(false)
		_ = m.Dump(w) // the agent does not need a reader
	}()
}

// startSamples makes the member measure times and sizes if there is a sink. The first reading of
// the metrics would do that too late for the first join.
func (a *agentProcess) startSamples() {
	if a.config.StatsdAddr != "" || a.config.StatsiteAddr != "" {
		a.agent.TakeSamples(func(string, float64, int) {})
	}
}

func (a *agentProcess) startMetrics() {
	a.metrics.Telemetry = telemetry.Start(telemetry.Config{
		Read:         a.readMetrics,
		StatsdAddr:   a.config.StatsdAddr,
		StatsiteAddr: a.config.StatsiteAddr,
		Log:          a.log,
	})
	a.handlers.Measure(func(script string, took time.Duration) {
		a.metrics.Sample("agent.invoke."+script, took.Seconds()*1000)
	})
}

// readMetrics passes the current counters of this process to r.
func (a *agentProcess) readMetrics(ctx context.Context, r *telemetry.Collector) {
	a.processors.adjust(time.Now(), processorTime())
	r.Runtime()
	r.Agent(ctx, a.agent)
	accepted, commands := a.server.Counts()
	r.Count("agent.ipc.accept", accepted)
	r.Count("agent.ipc.command", commands)
	for name, n := range a.handlers.Stats() {
		r.Count("agent.trouble."+name, n)
	}
	if a.discovery != nil {
		s := a.discovery.Stats()
		r.Count("agent.mdns.polls", s.Polls)
		r.Count("agent.mdns.polls_failed", s.PollsFailed)
		r.Count("agent.mdns.tried", s.Found)
		r.Count("agent.mdns.joined", s.Joined)
		r.Count("agent.mdns.answered", s.Answered)
		r.Count("agent.mdns.answers_unsent", s.AnswersLost)
		r.Count("agent.mdns.ignored", s.Ignored())
	}
}
