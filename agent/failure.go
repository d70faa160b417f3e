package agent

import (
	"slices"
	"sync"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/journal"
	"serf/membership"
	"serf/swim"
)

// formerFailuresMax is the number of failures that are kept of members that have since returned or
// left. The failures of members that are still failed are all kept.
const formerFailuresMax = 256

// failureTimesMax is the number of failures of one member that are counted. It is more than one
// in each minute of diag.FailuresAge.
const failureTimesMax = 100

// Cause is the reason for a [Failure], as far as this agent knows it.
type Cause string

// Causes of failures. In a large cluster, only a few members check a silent member themselves. The
// others have CauseReported, and the agent of Failure.Reporter knows more.
const (
	// CauseStopped means that the host refused connections: it is up, and no agent listens. A
	// firewall that starts to reset connections and to drop packets looks the same.
	CauseStopped Cause = "stopped"
	// CauseNoResponse means that the member did not respond to this agent. It may be hung, its host
	// may be down, or the network may fail at either end.
	CauseNoResponse Cause = "no-response"
	// CauseKeyMismatch means that an agent responded, but one side could not decrypt the other.
	CauseKeyMismatch Cause = "key-mismatch"
	// CauseReported means that another member reported it, and this agent did not check it.
	CauseReported Cause = "reported"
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
	a.failures.mu.Lock()
	defer a.failures.mu.Unlock()
	f, ok = a.failures.byMember[member]
	return f, ok
}

// failures holds the latest failure of members. The zero value is ready for use.
type failures struct {
	mu       sync.Mutex
	byMember map[string]Failure
	times    map[string][]time.Time // of the last failures of the members in byMember
	former   []string               // those that are not failed any more, oldest first
}

func (s *failures) add(f Failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byMember == nil {
		s.byMember, s.times = make(map[string]Failure), make(map[string][]time.Time)
	}
	times := s.times[f.Member]
	s.times[f.Member] = append(times[max(len(times)+1-failureTimesMax, 0):], f.Time)
	s.byMember[f.Member] = f
	s.former = slices.DeleteFunc(s.former, func(name string) bool { return name == f.Member })
}

// count returns how often a member has failed within diag.FailuresAge.
func (s *failures) count(member string, now time.Time) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range s.times[member] {
		if now.Sub(at) <= diag.FailuresAge {
			n++
		}
	}
	return n
}

// end notes that a member is not failed, or not any more.
func (s *failures) end(member string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.byMember[member]; !known || slices.Contains(s.former, member) {
		return
	}
	if len(s.former) == formerFailuresMax {
		delete(s.byMember, s.former[0])
		delete(s.times, s.former[0])
		s.former = slices.Delete(s.former, 0, 1)
	}
	s.former = append(s.former, member)
}

// noteMemberChange updates the failures. It precedes the view that contains the change.
func (l *loop) noteMemberChange(n *membership.Notice) {
	l.agent.incidents.noteTags(n.Type, n.Member)
	switch n.Type {
	case MemberFailed:
		l.agent.failures.add(newFailure(n.Member.Name, time.Now(), n.Verdict, l.evidence[unmap(n.Member.Addr)]))
	case MemberJoin:
		l.agent.noteReturn(n.Member)
		l.agent.failures.end(n.Member.Name)
	case MemberLeave, MemberReap:
		l.agent.failures.end(n.Member.Name)
	}
}

// newFailure concludes why a member has failed. v is nil if only the table of a peer shows the
// failure.
func newFailure(member string, now time.Time, v *swim.Verdict, seen observations) Failure {
	f := Failure{Member: member, Time: now, Cause: CauseReported}
	if v == nil {
		return f
	}
	var ignored diag.Outcome
	if v.Refusing || seen.isSending(v.Since) {
		ignored = diag.Refused
	}
	f.Reporter = v.Reporter
	if o := seen.best(v.Since, ignored); o != "" || v.Checked {
		f.Cause, f.Detail = causeOf(o)
	}
	return f
}

// causeOf returns the cause of a failure by the outcome of streams to the member, which can be
// empty.
func causeOf(o diag.Outcome) (cause Cause, detail string) {
	switch o {
	case "":
		return CauseNoResponse, "it did not answer pings"
	case diag.NoAnswer:
		return CauseNoResponse, "its host answered neither pings nor connections"
	case diag.Rejected, diag.HostDown, diag.NoRoute:
		return CauseNoResponse, "the network or a firewall reported its host as unreachable"
	case diag.Silent:
		return CauseNoResponse, "its host accepted a connection, but the agent did not reply"
	case diag.Refused:
		return CauseStopped, "its host refused connections"
	case diag.OtherKey:
		return CauseKeyMismatch, "it encrypts with a key that this agent does not have"
	case diag.LacksKey:
		return CauseKeyMismatch, "it does not have the primary key of this agent"
	case diag.Unencrypted:
		return CauseKeyMismatch, "it has no key, but this agent has one"
	case diag.Encrypted:
		return CauseKeyMismatch, "it has a key, but this agent has none"
	}
	return CauseNoResponse, "a program at its address closed the connection without an ack"
}
