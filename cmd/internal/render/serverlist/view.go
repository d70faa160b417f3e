// Package serverlist decides which servers belong in the list of a load balancer. It is the rule of
// "serf render": a pure function of an agent's views, the results of checks, and the time.
//
// Start with [List]. Pass each view to [List.Update], check the servers in [Result.Check], and pass
// the results to [List.Record]. [Hosts] is the simpler rule for members without a service.
// The checks in [Result.Time] go to [List.RecordTime], and keep servers that are only busy.
// [Sampler] finds a check that fails for servers that work. [Result.SteadyFor] saves the updates
// while nothing changes; a rule that depends on the time must be added to steady.go.
//
// List and Hosts can be stored as JSON. Their unexported fields are valid only within one process.
//
// # Model
//
// These rules add to docs/reference/render.md:
//
//   - If a member has a new address, or another alive member has taken its gossip address, its
//     server is removed at the old address.
//   - If the agent cannot vouch for a server, the server is listed while it passes -check. That
//     applies if the member is failed or unknown, if the view is doubtful, or if the agent has
//     reported nothing for 3 s. The server must have been announced as working, or drained by a
//     deploy, when it was last seen.
//   - If a member has left or was pruned, or has not announced its server for ReserveAfter, the
//     server is a reserve. A reserve is normally not listed. But if the reserves that pass the
//     check outnumber all other servers that work or are drained, their agents were probably
//     stopped by mistake, and these reserves are listed.
//     The log and the manual do not use the word "reserve".
//   - A member that was locked out is no reserve, and neither is one that was pruned while the
//     agent was down, because the agent may have missed a lock-out.
//   - A service that loses its last server keeps its previous list, even if that address is reused.
//     Only a lock-out can leave a list empty.
//   - An agent that is cut off can take half a minute to report that, so the checks begin early, as
//     soon as the agent's health_score is above 0. They do not while any announced server has
//     failed its latest test, because a few lost packets would then remove servers that work.
//   - A server that loses packets stays listed, because it still does most of its work. On a busy
//     site, removing it would overload the others.
//   - With -check=NAME=none, a failed member stays while the view is doubtful. HashiCorp Serf does
//     not say whether its view is doubtful, so if the local agent is HashiCorp Serf, that exception
//     never applies, and failed members are removed.
//   - If all agents have restarted without snapshots, or run HashiCorp Serf, none of them knows a
//     member that had failed. Hosts keeps it until a day after its failure, unless it is pruned.
package serverlist

import (
	"maps"
	"net/netip"
	"time"
)

const (
	// ReserveAfter is how long a server can be unannounced before it counts as retired.
	ReserveAfter = 24 * time.Hour
	// ForgetAfter is how long an unlisted server is checked. Its address may be reused later.
	ForgetAfter = 10 * time.Minute
	// togetherWithin is how far apart servers can go down for one cause. Checks are not in step.
	togetherWithin = 15 * time.Second
	// recoverWithin is how far apart servers can return when that cause has ended. Each needs two
	// passes of its check, and then the time of gossip.
	recoverWithin = 10 * time.Second
	// resultAgeMax is how long the result of a check of a suspect can stand for a new one. It is
	// the interval of the checks.
	resultAgeMax = 2 * time.Second
)

// View is what the local agent reports. The zero View means that the agent does not respond.
type View struct {
	Members []Member
	// Trusted reports that the view is not doubtful.
	Trusted bool
	// Unanswered reports that the agent's probes have failed recently. That shows within seconds of
	// a cut, long before any member counts as failed.
	Unanswered bool
	// Self is the name of the local member, whose tags are current even in a doubtful view.
	Self string
	// Connection is a positive number that changes when the agent may have restarted. A member that
	// disappears during one connection was pruned. Otherwise the agent may never have known it.
	Connection int
	// Removed has the members that the agent knows to have left or been pruned, even if it never
	// listed them. Such a member that is leaving in Members is being pruned. The others in Members
	// may have returned.
	Removed map[string]bool
	// WithoutTags has the failed members whose tags the agent does not know. They are not in
	// Members, where they would seem to have given up their services.
	WithoutTags map[string]bool
	// WatchedSince is the time since which the agent, or the peers before it, have seen all
	// departures. It is zero if the agent does not report one.
	WatchedSince time.Time
	// KeySwitchedAt is when the agent has locked out all members without its new key, or zero.
	KeySwitchedAt time.Time
}

// The reasons for removing a server for good.
const (
	reasonLockedOut    = "the member was locked out"
	reasonPrunedUnseen = "the member was pruned while this command or its agent was not running"
)

// isNearSwitch reports whether a member that was pruned at the given time was locked out. The
// switch prunes such members within seconds. A member that has only failed or left may be trusted.
func (v View) isNearSwitch(prunedAt time.Time) bool {
	return !v.KeySwitchedAt.IsZero() && prunedAt.Sub(v.KeySwitchedAt) < ForgetAfter
}

// isLockingOut reports whether m is being locked out. The agent lists it as leaving until it has
// detected its failure, which takes long if most members are locked out together.
func (v View) isLockingOut(now time.Time, m Member) bool {
	return m.Status == "leaving" && v.Removed[m.Name] && v.isNearSwitch(now)
}

// hasLeftBeforeSwitch reports whether m, last seen alive at the given time, lacks the new key of a
// lock-out. If many members have left, the switch does not prune them.
func (v View) hasLeftBeforeSwitch(m Member, seen time.Time) bool {
	return m.Status == "left" && seen.Before(v.KeySwitchedAt)
}

// provesPrune reports whether a member that is not in Members must have been pruned after it was
// seen. The cluster has watched since before that time, so the agent would otherwise list the
// member as failed or left.
func (v View) provesPrune(now time.Time, name string, seen time.Time) bool {
	if !v.Trusted || v.WatchedSince.IsZero() || v.WithoutTags[name] {
		return false
	}
	if seen.After(now) {
		// The host has booted with a clock in the past, so the watch seems older than it is.
		return false
	}
	return seen.After(v.WatchedSince)
}

// Member is a member of a View.
type Member struct {
	Name string
	Addr netip.AddrPort // for gossip
	// Status is "alive", "leaving", "left" or "failed".
	Status string
	// Suspect reports that an alive member has missed a probe, and may soon count as failed.
	Suspect bool
	// WasForced reports that the member has failed, and was then forced to leave. No view may have
	// shown the failure.
	WasForced bool
	// Tags must not change later, because lists keep the map.
	Tags map[string]string
	// Excluded reports that the user has not selected the member. It still occupies its address.
	Excluded bool
}

// Equal reports whether all fields are equal.
func (m Member) Equal(other Member) bool {
	return m.Name == other.Name && m.Addr == other.Addr && m.Status == other.Status && m.Suspect == other.Suspect &&
		m.WasForced == other.WasForced && m.Excluded == other.Excluded && maps.Equal(m.Tags, other.Tags)
}

func (m Member) isAlive() bool   { return m.Status == "alive" }
func (m Member) hasFailed() bool { return m.Status == "failed" }
func (m Member) hasLeft() bool   { return m.Status == "left" || m.Status == "leaving" }

// mayBeJoining reports whether the agent may lack a member that was seen at the given time only
// because it has not rejoined yet. HashiCorp Serf does not call that view doubtful.
func (v View) mayBeJoining(now, seen time.Time) bool {
	return len(v.Members) <= 1 && now.Sub(seen) < ForgetAfter
}

// Server is an entry of a list.
type Server struct {
	Name string         // of the member
	Addr netip.AddrPort // of the service; in Hosts, for gossip
	Tags map[string]string
}

func isUsable(addr netip.AddrPort) bool {
	ip := addr.Addr()
	return ip.IsValid() && !ip.IsUnspecified() && ip.Zone() == "" && addr.Port() != 0
}

// Change reports that a server has entered or left a list, or that the reason has changed.
type Change struct {
	Server
	Listed bool
	Reason string
}

// Result is the outcome of an update.
type Result struct {
	// Listed are the servers that the rule lists, sorted by name. There may be none: see List.Last.
	Listed []Server
	// Awaited are the servers that List.Last has in addition to Listed while an outage of all
	// servers ends, sorted by name.
	Awaited []Server
	// Check are the servers that depend on their checks now, or will if a suspicion is confirmed.
	Check []Server
	// Time are the servers to check with the time limit attempt.BusyMax, for [List.RecordTime].
	Time []Server
	// Samples are the announced servers, for a [Sampler].
	Samples []Server
	Changes []Change
	// SteadyFor is how long further updates with the same view would give this result, unless
	// [List.Record] reports a change. The caller can omit them, but must then call Extend.
	SteadyFor time.Duration
}
