package agent

import (
	"slices"
	"time"

	"serf/agent/internal/snapfile"
	"serf/agent/internal/views"
	"serf/membership/snapshot"
)

// uncontestedTime is how long a conflict about the local name must not recur until it counts as
// over. It recurs with each push/pull, and these are 9 minutes apart with 5,000 members on a WAN.
const uncontestedTime = 10 * time.Minute

// provisionalTime is how long after the acceptance a conflict still shows that the name was taken.
// Gossip for an earlier member at this address can bring a peer before the first push/pull does.
const provisionalTime = 10 * time.Second

// nameClaim tracks whether the cluster has accepted this agent under its name. That distinguishes
// the two losers of a name conflict: a host that was replaced, and a replacement that has started
// before the old agent stopped. Only the event loop uses it.
//
// The snapshot keeps the difference over restarts: it lacks the local member while the name is
// contested.
type nameClaim struct {
	name       string
	file       *snapfile.File // nil without a snapshot
	onReplaced func()         // may be nil

	accepted   bool
	acceptedAt time.Time // zero if that was in an earlier run
	contested  bool      // not accepted, and another agent had the name, maybe in an earlier run
	quietSince time.Time // without a conflict and with a peer; zero before a conflict in this run
}

func newNameClaim(cfg *Config, file *snapfile.File) nameClaim {
	c := nameClaim{name: cfg.Cluster.Swim.Name, file: file, onReplaced: cfg.OnReplaced}
	if r := cfg.Cluster.Recovered; r != nil {
		isLocal := func(m snapshot.JoinTarget) bool { return m.Name == c.name }
		// After a rename, the cluster has accepted only the former name.
		isRenamed := r.Node != "" && r.Node != c.name
		known, hasLocal := len(r.Alive)+len(r.Failed), !isRenamed && slices.ContainsFunc(r.Alive, isLocal)
		c.accepted, c.contested = hasLocal && known > 1, !hasLocal && known > 0
	}
	return c
}

// record writes r to the snapshot, unless it would add the local member under a contested name.
func (c *nameClaim) record(r snapshot.Record) {
	if c.file != nil && !(c.contested && r.Kind == snapshot.RecordAlive && r.Name == c.name) {
		c.file.Append(r)
	}
}

// noteConflict is called when two addresses claim the member called name.
func (c *nameClaim) noteConflict(now time.Time, name string) {
	if name == c.name && (!c.accepted || now.Sub(c.acceptedAt) < provisionalTime) {
		c.accepted, c.contested, c.quietSince = false, true, now
		c.record(snapshot.Record{Kind: snapshot.RecordGone, Name: c.name})
	}
}

// noteNoClaimant is called when the other address with the local name has led to this agent. The
// conflict is then over, and the next view accepts the name.
func (c *nameClaim) noteNoClaimant() { c.quietSince = time.Time{} }

// noteView is called after each iteration. It accepts the name with the first peer, unless there
// was a conflict.
func (c *nameClaim) noteView(now time.Time, view *View) {
	if c.accepted {
		return
	}
	hadConflict := !c.quietSince.IsZero()
	switch hasPeer := views.HasPeer(view); {
	case !hasPeer && hadConflict:
		c.quietSince = now
	case hasPeer && (!hadConflict || now.Sub(c.quietSince) >= uncontestedTime):
		c.accepted, c.acceptedAt, c.contested = true, now, false
		c.record(snapshot.Record{Kind: snapshot.RecordAlive, Name: c.name, Addr: view.Local.Addr})
	}
}

// noteLost is called when the agent has lost the vote on its name.
func (c *nameClaim) noteLost() {
	if c.accepted && c.onReplaced != nil {
		c.onReplaced()
	}
}
