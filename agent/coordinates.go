package agent

import "serf/membership"

// Coordinate returns the last known network coordinate of a member. ok is false if there is none,
// and after the agent has stopped. Two coordinates give an estimate of the round-trip time between
// their members:
//
//	x, _ := a.Coordinate("web1")
//	y, _ := a.Coordinate("web2")
//	rtt := x.DistanceTo(&y)
func (a *Agent) Coordinate(name string) (c Coordinate, ok bool) { return a.coordinates.Get(name) }

// onProbeAcked stores the coordinates that result from a probe, and then reports the probe, so that
// Config.OnProbe finds them.
func (l *loop) onProbeAcked(n *membership.Notice) {
	if n.Coordinate != nil {
		l.publishLocalCoordinate()
		l.agent.coordinates.Set(n.Swim.Info.Name, *n.Coordinate)
	}
	l.agent.calls.ReportProbe(&n.Swim)
}

func (l *loop) publishLocalCoordinate() {
	if local, enabled := l.cluster.Coordinate(); enabled {
		l.agent.coordinates.Set(l.agent.name, local)
	}
}
