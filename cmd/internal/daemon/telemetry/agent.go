package telemetry

import (
	"context"
	"maps"
	"slices"

	"serf/agent"
)

// Agent adds the metrics of an agent. Those that are not available within the deadline of ctx are
// omitted.
func (r *Collector) Agent(ctx context.Context, a *agent.Agent) {
	a.EachErrorCounter(func(name string, n uint64) { r.Count("agent.trouble."+name, n) })
	defer r.samples(a) // last, so that a burst of samples cannot displace the counters
	f, err := a.Metrics(ctx)
	if err != nil {
		return
	}
	r.failureDetection(f)
	r.transport(f)
	r.membership(f)
	r.events(f)
}

// samples adds the times and sizes that a has measured. Without a sink it does not ask for them, so
// that a saves the cost of measuring.
func (r *Collector) samples(a *agent.Agent) {
	if t := r.telemetry; len(t.sinks) > 0 {
		a.TakeSamples(func(name string, v float64, weight int) { t.sample(name, r.now, v, weight) })
	}
}

func (r *Collector) failureDetection(f agent.Metrics) {
	s := &f.Cluster.Swim
	r.Gauge("memberlist.health.score", float64(s.Health))
	r.Gauge("memberlist.node.instances.alive", float64(s.Alive))
	r.Gauge("memberlist.node.instances.suspect", float64(s.Suspect))
	r.Gauge("memberlist.node.instances.dead", float64(s.Dead))
	r.Gauge("memberlist.node.instances.left", float64(s.Left))
	r.Count("memberlist.msg.alive", s.AliveApplied)
	r.Count("memberlist.msg.suspect", s.SuspectApplied)
	r.Count("memberlist.msg.dead", s.DeadApplied)
	r.Count("memberlist.degraded.probe", s.ProbesDegraded)
	r.Count("memberlist.degraded.timeout", s.SuspicionsDegraded)
	r.Sample("memberlist.queue.broadcasts", float64(s.Queued))
}

func (r *Collector) transport(f agent.Metrics) {
	r.CountBytes("memberlist.udp.sent", f.Transport.BytesOut)
	r.CountBytes("memberlist.udp.received", f.Transport.BytesIn)
	r.CountBytes("memberlist.tcp.sent", f.StreamBytesOut)
	r.Count("memberlist.tcp.accept", f.Transport.StreamsAccepted)
	r.Count("memberlist.tcp.connect", f.Transport.StreamsDialed)
}

func (r *Collector) membership(f agent.Metrics) {
	c := f.Cluster
	r.Count("serf.member.join", c.Joins)
	r.Count("serf.member.left", c.Leaves)
	r.Count("serf.member.failed", c.Failures)
	r.Count("serf.member.update", c.Updates)
	r.Count("serf.member.flap", c.Flaps)
	r.Sample("serf.queue.Intent", float64(c.IntentQueue))
	r.Sample("serf.queue.Event", float64(c.EventQueue))
	r.Sample("serf.queue.Query", float64(c.QueryQueue))
	if c.Coordinates {
		r.Count("serf.coordinate.rejected", c.Coordinate.Refused())
		r.Count("serf.coordinate.zero-rtt", c.Coordinate.ZeroRTT)
	}
}

func (r *Collector) events(f agent.Metrics) {
	e, q := f.Cluster.Events, f.Cluster.Queries
	r.Count("serf.events", e.Sent+e.Received)
	r.Count("serf.queries", q.Received) // the sender also receives its own query
	r.Count("serf.query_acks", q.Acks)
	r.Count("serf.query_responses", q.Responses)
	r.Count("serf.query_duplicate_acks", q.AckDuplicate)
	r.Count("serf.query_duplicate_responses", q.ResponseDuplicate)
	r.names("serf.events.", f.Events)
	r.names("serf.queries.", f.Queries)
}

// names adds totals by names that other members have chosen. Different names can be equal after
// sanitizing.
func (r *Collector) names(prefix string, c agent.NameCounts) {
	totals := make(map[string]uint64)
	for _, name := range slices.Sorted(maps.Keys(c.Names)) {
		totals[sanitize(prefix+name)] += c.Names[name]
	}
	totals[prefix+"_others"] += c.Others
	for _, name := range slices.Sorted(maps.Keys(totals)) {
		r.Count(name, totals[name])
	}
}
