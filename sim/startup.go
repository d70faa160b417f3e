package sim

import "serf/membership"

// Startup holds the settings that determine how an agent returns to its cluster.
type Startup struct {
	// Snapshot enables a snapshot on the host's disk.
	Snapshot bool
	// Rejoin keeps the members in the snapshot after a graceful leave, as rejoin_after_leave does.
	Rejoin bool
	// RetryJoin makes Options.Seeds the join addresses of the agent.
	RetryJoin bool
	// Replay requests the user events from before the start.
	Replay bool
}

// onlyNew reports whether the agent must not deliver user events from before its start.
func (s Startup) onlyNew() bool { return !s.Replay && (s.RetryJoin || !s.Snapshot) }

// startup returns the settings of the host.
func (h *host) startup() Startup {
	o := &h.world.options
	if o.StartupOf == nil {
		return Startup{Snapshot: o.Snapshots, RetryJoin: true, Replay: true}
	}
	return o.StartupOf(h.world.Network.place(h.index))
}

// applyStartup adds the settings of the host to c, as package cmd/internal/daemon/config does.
func (h *host) applyStartup(c *membership.Config) {
	s := h.startup()
	if h.world.options.StartupOf != nil {
		c.IgnoreMissed, c.ReplayMissed = s.RetryJoin && !s.Replay, s.Replay
	}
	if s.RetryJoin {
		for _, i := range h.world.options.Seeds {
			c.Seeds = append(c.Seeds, membership.JoinTarget{Addr: h.world.hosts[i].addr()})
		}
	}
	if s.Snapshot {
		c.SnapshotEnabled = true
		c.Recovered = h.openSnapshot()
	}
}
