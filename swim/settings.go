package swim

import (
	"math"
	"time"

	"serf/swim/internal/gossip"
	"serf/swim/internal/judge"
	"serf/swim/internal/local"
	"serf/swim/internal/peers"
	"serf/swim/internal/ping"
	"serf/swim/internal/probe"
	"serf/swim/internal/stream"
	"serf/swim/internal/wire"
)

// Each part gets only the settings that it needs.

// checksSuspects reports whether the node asks suspects itself. Only variants for studies do not.
func (c *Config) checksSuspects() bool {
	return !c.Variant.NoBuddy && !c.Variant.SuspectsNotAsked
}

// contactGapMax returns how long a node with a working network receives nothing at most. It gets an
// ack or a nack in each probe interval.
func (c *Config) contactGapMax() int64 { return 2 * int64(c.ProbeInterval) }

// absenceLimits returns from when on the node counts as absent.
func (c *Config) absenceLimits() peers.Limits {
	// Peers remember a departure for GossipToTheDeadTime. The other half of that time remains to
	// learn about it.
	l := peers.Limits{Stall: int64(max(c.ProbeInterval, time.Second)), Gap: c.contactGapMax(), Outdated: int64(c.GossipToTheDeadTime) / 2}
	if c.Variant.TrustLate {
		l.Stall = math.MaxInt64
	}
	return l
}

func (c *Config) ports() wire.PortRule {
	return wire.PortRule{Default: c.PortDefault, Ignored: c.ProtocolVersion == 1}
}

func (c *Config) gossip() gossip.Config {
	g := gossip.Config{Budget: c.PacketBytesMax - wire.CompoundOverhead, Targets: c.GossipNodes, Ticks: c.Variant.GossipTicks}
	if c.GossipNodes > 0 {
		g.Interval = int64(c.GossipInterval)
	}
	return g
}

func (c *Config) stream() stream.Config {
	return stream.Config{ExchangesMax: c.ExchangesMax, StreamTimeout: c.StreamTimeout, RequireNodeNames: c.RequireNodeNames}
}

func (c *Config) ping() ping.Config {
	return ping.Config{
		ProbeInterval: c.ProbeInterval, ProbeTimeout: c.ProbeTimeout, IndirectChecks: c.IndirectChecks,
		ServedMax: c.ServedMax, PacketBytesMax: c.PacketBytesMax, Ports: c.ports(), Digests: &c.Directory.digest,
		DisableStreamPings: c.DisableStreamPings, StreamPingDisabled: c.StreamPingDisabled,
		LateNacks: c.Variant.LateNacks, PushPullsOnTime: c.Variant.PushPullsOnTime, ChecksSuspects: c.checksSuspects(),
	}
}

func (c *Config) local() local.Config {
	return local.Config{GossipInterval: c.GossipInterval, RefutationsEqual: c.Variant.RefutationsEqual}
}

func (c *Config) judge() judge.Config {
	return judge.Config{
		ProbeInterval: c.ProbeInterval, ProbeTimeout: c.ProbeTimeout, ToleratedPause: c.ToleratedPause,
		RestartGrace: c.RestartGrace, GossipToTheDeadTime: c.GossipToTheDeadTime, DeadNodeReclaimTime: c.DeadNodeReclaimTime,
		SuspicionMult: c.SuspicionMult, SuspicionMaxTimeoutMult: c.SuspicionMaxTimeoutMult,
		MembersMax: c.MembersMax, NameBytesMax: c.NameBytesMax, Ports: c.ports(), CIDRsAllowed: c.CIDRsAllowed, Admit: c.Admit,
		VerifyDepartures: c.VerifyDepartures, ChecksSuspects: c.checksSuspects(), NoConfirmations: c.Variant.NoConfirmations,
	}
}

func (c *Config) probe() probe.Config {
	v := &c.Variant
	return probe.Config{
		ProbeInterval: c.ProbeInterval, ProbeTimeout: c.ProbeTimeout, ToleratedPause: c.ToleratedPause,
		RestartGrace: c.RestartGrace, AwarenessMaxMultiplier: c.AwarenessMaxMultiplier, DisableStreamPings: c.DisableStreamPings,
		ScaleAll: v.ScaleAll, WholeTicks: v.WholeTicks, BlameBoth: v.BlameBoth, NoSuspicion: v.NoSuspicion, NoBuddy: v.NoBuddy,
		PingsNotRepeated: v.PingsNotRepeated,
	}
}
