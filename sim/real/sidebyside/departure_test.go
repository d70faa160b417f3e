//go:build real

package sidebyside

import (
	"time"

	"serf/agent/rpc"
)

// crashTimeout is enough for a suspicion that few members confirm.
const crashTimeout = 90 * time.Second

// measureLeaves measures how long a leave needs to reach all agents.
func (c *cluster) measureLeaves() []row {
	var all []time.Duration
	for range c.leaves {
		leaving, others := c.last()
		// The agent also logs its own leave, before the others do.
		delays := c.delays("EventMemberLeave: "+leaving.Node, others+1, spreadTimeout, func() {
			c.call(leaving, func(client *rpc.Client) error { return client.Leave(c.t.Context()) })
		})
		leaving.Kill()
		all = append(all, delays[others])
	}
	return []row{{"leave until all report it, ms", median(all)}}
}

// measureCrashes kills agents and measures how long the others need to report the failure.
func (c *cluster) measureCrashes() []row {
	var first, all []time.Duration
	for range c.crashes {
		victim, others := c.last()
		delays := c.delays("EventMemberFailed: "+victim.Node, others, crashTimeout, victim.Kill)
		first, all = append(first, delays[0]), append(all, delays[others-1])
	}
	return []row{
		{"crash until the first agent reports it, ms", median(first)},
		{"until all report it, ms", median(all)},
	}
}
