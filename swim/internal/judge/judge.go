// Package judge decides whether other members are alive, suspect, dead or left. No other part
// changes their records.
//
// Its state is the suspicions, the reports that are being checked, and recent departures and claims.
// It does not know which member is probed next, or how a push/pull runs.
package judge

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"serf/swim/internal/env"
	"serf/swim/internal/gossip"
	"serf/swim/internal/lifeguard"
	"serf/swim/internal/local"
	"serf/swim/internal/peers"
	"serf/swim/internal/ping"
	"serf/swim/internal/schedule"
	"serf/swim/internal/table"
	"serf/swim/internal/wire"
)

// Config is the configuration of a Judge. swim.Config and swim.Variant describe the settings.
type Config struct {
	ProbeInterval, ProbeTimeout, ToleratedPause, RestartGrace        time.Duration
	GossipToTheDeadTime, DeadNodeReclaimTime                         time.Duration
	SuspicionMult, SuspicionMaxTimeoutMult, MembersMax, NameBytesMax int
	VerifyDepartures, ChecksSuspects, NoConfirmations                bool
	Ports                                                            wire.PortRule
	CIDRsAllowed                                                     []netip.Prefix
	Admit                                                            func(*table.Info) error
}

// allowed reports whether members may have the address a.
func (c *Config) allowed(a netip.Addr) bool {
	return len(c.CIDRsAllowed) == 0 ||
		slices.ContainsFunc(c.CIDRsAllowed, func(p netip.Prefix) bool { return p.Contains(a.Unmap()) })
}

// suspicionMin returns the minimum duration of a suspicion in a cluster of the given size.
func (c *Config) suspicionMin(members int) time.Duration {
	if c.ToleratedPause > 0 {
		return c.ToleratedPause
	}
	return lifeguard.MinTimeout(c.SuspicionMult, members, c.ProbeInterval)
}

// Judge applies the messages about members (alive.go, suspicion.go, dead.go), and has doubtful ones
// checked first.
type Judge struct {
	env       *env.Env
	table     *table.Editor
	peers     *peers.Observations
	health    *lifeguard.Awareness
	send      *gossip.Sender
	pings     *ping.Pinger
	announcer *local.Announcer
	schedule  *schedule.Timer
	cfg       Config

	checks     checks
	suspicions suspicions
	reapedAt   int64
	message    []byte   // being encoded
	members    []uint32 // see Witnessed
}

// New returns a judge, which must not be copied once it is in use.
func New(
	cfg Config, e *env.Env, t *table.Editor, o *peers.Observations, h *lifeguard.Awareness,
	send *gossip.Sender, pings *ping.Pinger, an *local.Announcer, s *schedule.Timer,
) Judge {
	return Judge{cfg: cfg, env: e, table: t, peers: o, health: h, send: send, pings: pings, announcer: an, schedule: s}
}

// Package swim describes these errors.
var (
	ErrNotAllowed      = errors.New("address not allowed")
	ErrVersions        = errors.New("no valid protocol versions")
	ErrTableFull       = errors.New("member table is full")
	ErrName            = errors.New("member name is empty or too long")
	ErrMeta            = errors.New("metadata too long")
	ErrNotAdmitted     = errors.New("rejected by the application")
	ErrIncarnationJump = errors.New("incarnation too far ahead")
)

// Suspect reports that a member with this incarnation has not answered this node.
func (j *Judge) Suspect(member, incarnation uint32) {
	j.suspect(member, failureReport{incarnation: incarnation, from: j.env.NameBytes(), local: true})
}

// Depart declares a member dead without a suspicion. The local member leaves.
func (j *Judge) Depart(member, incarnation uint32) {
	j.dead(member, failureReport{incarnation: incarnation, from: j.env.NameBytes(), local: true})
}

// Merge applies the state of one member. A dead member is suspected, so that it can refute,
// and checked. A leave is applied, since the member itself announced it.
func (j *Judge) Merge(m *table.MemberState, quiet bool) {
	member, ok := j.table.Find(m.Info.Name)
	// The name of a member that left is free.
	if ok && member == j.table.Self() && m.Status != table.Left {
		j.announcer.KeepForm(j.cfg.Ports.Received(m.Info.Addr))
	}
	switch m.Status {
	case table.Alive:
		if ok && j.isCurrent(member, m) {
			j.env.Stats.AliveOldIncarnation++
			return
		}
		j.alive(member, ok, &aliveClaim{
			name: m.Info.Name, incarnation: m.Incarnation, addr: j.cfg.Ports.Received(m.Info.Addr),
			meta: m.Info.Meta, versions: m.Info.Versions, quiet: quiet,
		})
	case table.Left:
		if ok {
			j.dead(member, failureReport{incarnation: m.Incarnation, from: []byte(m.Info.Name)})
		}
	case table.Dead, table.Suspect:
		if ok {
			j.suspect(member, failureReport{incarnation: m.Incarnation, from: j.env.NameBytes()})
		}
		if ok && m.Status == table.Dead && m.Incarnation == j.table.Get(member).Incarnation() {
			j.doubtMember(member, doubtMissing)
		}
	}
}

// isCurrent reports whether the table already contains m without differences, as it usually does.
func (j *Judge) isCurrent(member uint32, m *table.MemberState) bool {
	if member == j.table.Self() {
		return false
	}
	r := j.table.Get(member)
	return r.Known() && r.Incarnation() == m.Incarnation && j.table.Info(r) == m.Info
}

// Claimed returns the address of the last rejected claim to a name.
func (j *Judge) Claimed(name string) (addr netip.AddrPort, ok bool) {
	r, ok := j.checks.rejected.get(name)
	if !ok {
		return netip.AddrPort{}, false
	}
	return r.info.Addr, true
}

// ReapedAt returns the time of the last Reap.
func (j *Judge) ReapedAt() int64 { return j.reapedAt }

// Load is how much a Judge has in progress.
type Load struct{ Suspicions, SuspectChecks, ClaimChecks, DepartureChecks int }

// Load returns what is in progress.
func (j *Judge) Load() Load {
	return Load{len(j.suspicions.byMember), j.suspicions.checks, len(j.checks.claims), len(j.checks.departures)}
}
