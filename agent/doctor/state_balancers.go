package doctor

import (
	"fmt"
	"slices"

	"serf/agent"
	"serf/agent/shared/servicetag"
)

// checkBalancers reports the load balancers that stop releases, because their agents have left or
// failed. No other finding names a member that has left.
func (r *run) checkBalancers() {
	view := r.Agent.RatedView()
	if view.Quality != agent.ViewJoined {
		return // the servers may still reach a member that this agent lists as failed
	}
	for _, m := range view.Known() {
		if m.Status != agent.StatusFailed && m.Status != agent.StatusLeft {
			continue
		}
		var blocked, down []string
		for _, service := range servicetag.Tags(m.Tags).Lists() {
			switch {
			case hasAlive(view.Members, func(t servicetag.Tags) bool { return t.Service(service).IsUp() }):
				blocked = append(blocked, quote(service))
			case hasAlive(view.Members, func(t servicetag.Tags) bool { return t.IsServer(service) }):
				down = append(down, quote(service))
			}
		}
		when := ""
		if len(blocked) == 0 {
			// A server that is down installs without a confirmation, as in the first release.
			blocked, when = down, " once a server is up,"
		}
		if len(blocked) == 0 {
			continue
		}
		r.report(Check{ID: "render", Result: Warn, Member: m.Name, Address: m.Addr.String(),
			Text: fmt.Sprintf("releases of %s will fail,%s because the load balancer %s has %v and cannot confirm drains",
				shorten(blocked), when, quote(m.Name), m.Status),
			Remedy: "check that the host is up and connected, and start the agent there; if the member is gone for good: " +
				prune(m.Name)})
	}
}

func hasAlive(members []*agent.Member, matches func(servicetag.Tags) bool) bool {
	return slices.ContainsFunc(members, func(m *agent.Member) bool { return m.Status == agent.StatusAlive && matches(m.Tags) })
}
