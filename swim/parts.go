package swim

import (
	"math"
	"math/rand/v2"
	"time"

	"serf/broadcast"
	"serf/swim/internal/gossip"
	"serf/swim/internal/judge"
	"serf/swim/internal/lifeguard"
	"serf/swim/internal/local"
	"serf/swim/internal/peers"
	"serf/swim/internal/ping"
	"serf/swim/internal/probe"
	"serf/swim/internal/pushpull"
	"serf/swim/internal/schedule"
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
	"serf/swim/internal/wire"
)

// initParts gives each part the settings and the lower parts that it needs. Only the announcer and
// the judge get the editor of the table.
func (n *Node) initParts(now time.Time, rng *rand.Rand) {
	c, e, t, o := &n.cfg, &n.env, &n.table.Table, &n.peers
	self := c.Identity()
	e.Init(&self, now, rng)
	if n.table = table.New(c.Directory.names, self); t.IsShared() {
		e.Out.Share(&c.Directory.effects)
	}
	var acked table.Set
	if c.Population != nil {
		acked = n.table.AddPopulation(c.Population)
	}
	n.peers = peers.Observations{
		Absence:  peers.NewAbsence(t, c.absenceLimits()),
		Selector: peers.NewSelector(t, rng, acked, c.Variant.StrangersEqual),
		Contacts: peers.NewContacts(t, c.ProbeInterval, c.ProbeStalest),
		Departed: peers.NewDeparted(t, c.GossipToTheDeadTime),
	}
	n.health = lifeguard.NewAwareness(c.AwarenessMaxMultiplier)
	n.schedule = schedule.NewTimer(schedule.Config{
		Interval: int64(c.PushPullInterval), Fresh: c.contactGapMax(), Established: c.Population != nil,
	}, e, t)
	n.queue = broadcast.New(broadcast.Config{
		RetransmitMult: c.RetransmitMult, MessageBytesMax: c.gossip().Budget - gossip.PartOverhead, LenMax: c.BroadcastsMax,
	})
	n.send.Init(c.gossip(), e, t, o, n.queue)
	n.streams = stream.NewDialer(c.stream(), e)
	n.pings.Init(c.ping(), e, t, o, &n.send, &n.streams, &n.schedule)
	n.announcer = local.NewAnnouncer(c.local(), e, &n.table, o, &n.health, n.queue, &n.send)
	n.judge = judge.New(c.judge(), e, &n.table, o, &n.health, &n.send, &n.pings, &n.announcer, &n.schedule)
	n.probes = probe.New(c.probe(), e, t, o, &n.health, &n.send, &n.pings, &n.judge, &n.schedule)
	n.sync = pushpull.NewSyncer(c.pushPull(), e, t, o, &n.streams, &n.pings, &n.judge, &n.schedule)
}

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

func (c *Config) pushPull() pushpull.Config {
	return pushpull.Config{AdmitMerge: c.AdmitMerge, PushPullsOnTime: c.Variant.PushPullsOnTime, RejoinPause: c.contactGapMax()}
}
