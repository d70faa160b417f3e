package agent

import (
	"serf/agent/internal/diag"
	"serf/agent/shared/access"
	"serf/agent/shared/runlink"
	"serf/agent/shared/values"
	"serf/membership"
)

// door lets access.To return the inside of an Agent.
type door = access.Door[inside]

// inside has what the packages of this module need of an agent, and programs must not use.
type inside struct{ a *Agent }

// Clients returns the agent as it acts for the clients of a listener.
func (in inside) Clients() forClients { return forClients{in.a} }

// Doctor returns what package doctor examines the agent and its network with.
func (in inside) Doctor() diag.Access { return in.a.inspector }

// Runs returns the streams of "serf run" and "serf release".
func (in inside) Runs() *runlink.Streams { return in.a.runs }

// Values returns the store of the shared values, or nil without Config.SharesValues.
func (in inside) Values() *values.Store { return in.a.values }

// SerfStats returns only the group "serf" of [Agent.Stats].
func (in inside) SerfStats() map[string]string {
	var cluster membership.Stats
	in.a.stats.cluster.CopyTo(&cluster)
	return in.a.serfStats(&cluster)
}

// Present returns the number of members that are alive or leaving.
func (in inside) Present() int { return in.a.views.Present() }
