package agent

import (
	"net/netip"
	"time"

	"serf/agent/internal/health"
	"serf/agent/journal"
)

// Cause is the reason for a [Failure], as far as this agent knows it.
type Cause string

// Causes of failures. In a large cluster, only a few members check a silent member themselves. The
// others have CauseReported, and the agent of Failure.Reporter knows more.
const (
	// CauseStopped means that the host refused connections: it is up, and no agent listens. A
	// firewall that starts to reset connections and to drop packets looks the same.
	CauseStopped Cause = health.Stopped
	// CauseNoResponse means that the member did not respond to this agent. It may be hung, its host
	// may be down, or the network may fail at either end.
	CauseNoResponse Cause = health.NoResponse
	// CauseKeyMismatch means that an agent responded, but one side could not decrypt the other.
	CauseKeyMismatch Cause = health.KeyMismatch
	// CauseReported means that another member reported it, and this agent did not check it.
	CauseReported Cause = health.Reported
)

// Failure says when and why a member failed. It contains what this agent knew at that time, and
// does not change later.
type Failure struct {
	Member string
	Time   time.Time
	Cause  Cause
	// Detail is what this agent observed, for people. It is empty with CauseReported.
	Detail string
	// Reporter is the member that reported the failure to this agent. It is empty if this agent
	// detected the failure itself, or the reporter is not known.
	Reporter string
}

// Summary returns the cause in a few printable words, such as "reported by web2".
func (f Failure) Summary() string {
	switch {
	case f.Cause == CauseStopped:
		return "agent stopped"
	case f.Cause == CauseNoResponse:
		return "no response"
	case f.Cause == CauseKeyMismatch:
		return "key mismatch"
	case f.Cause != CauseReported:
		return journal.QuoteUnprintable(string(f.Cause))
	case f.Reporter == "":
		return "reported by another member"
	}
	return "reported by " + journal.QuoteUnprintable(f.Reporter)
}

// String returns the summary with the detail.
func (f Failure) String() string {
	if f.Detail == "" {
		return f.Summary()
	}
	return f.Summary() + ": " + journal.QuoteUnprintable(f.Detail)
}

// LastFailure returns the latest failure of a member. There is one for each member with
// [StatusFailed], and for the last 256 that have returned or left after a failure.
func (a *Agent) LastFailure(member string) (f Failure, ok bool) {
	last, ok := a.failures.Last(member)
	if !ok {
		return f, false
	}
	return Failure{member, last.Time, Cause(last.Cause), last.Detail, last.Reporter}, true
}

// WrongKey describes the last message that was encrypted with another key than those of this agent,
// or of which only one side is encrypted.
type WrongKey struct {
	From netip.AddrPort
	At   time.Time // zero: there was none
}

// NameConflict is a member name that two addresses claim.
type NameConflict struct {
	Name     string
	Addr     netip.AddrPort // of the member that has the name in the member list
	Claimant netip.AddrPort
	At       time.Time // of the latest claim
}

// ReachedLimits are the limits that were reached last. Their names are those in "serf info".
type ReachedLimits struct {
	Names []string
	At    time.Time // zero: there were none
}

// WrongKey returns the source of the last message whose encryption differs.
func (a *Agent) WrongKey() WrongKey {
	from, at := a.incidents.WrongKey()
	return WrongKey{from, at}
}

// NameConflicts returns the latest conflicts, one for each name. They may have been resolved since.
func (a *Agent) NameConflicts() (conflicts []NameConflict) {
	for _, c := range a.incidents.Conflicts() {
		conflicts = append(conflicts, NameConflict(c))
	}
	return conflicts
}

// ReachedLimits returns the limits that were reached last. Dropped packets are not among them; see
// Metrics.
func (a *Agent) ReachedLimits() ReachedLimits {
	names, at := a.incidents.Limits()
	return ReachedLimits{names, at}
}
