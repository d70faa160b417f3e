package health

import (
	"slices"
	"sync"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/internal/netaddr"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

// formerFailuresMax is the number of failures that are kept of members that have since returned or
// left. The failures of members that are still failed are all kept.
const formerFailuresMax = 256

// failureTimesMax is the number of failures of one member that are counted. It is more than one
// in each minute of diag.FailuresAge.
const failureTimesMax = 100

// Causes of failures. Package agent describes them.
const (
	Stopped     = "stopped"
	NoResponse  = "no-response"
	KeyMismatch = "key-mismatch"
	Reported    = "reported"
)

// Failure says when and why a member failed.
type Failure struct {
	Time                    time.Time
	Cause, Detail, Reporter string
}

// Failures holds the latest failure of members. The zero value is ready for use.
type Failures struct {
	mu       sync.Mutex
	byMember map[string]Failure
	times    map[string][]time.Time // of the last failures of the members in byMember
	stopped  map[string]time.Time   // of their last failure with the cause Stopped
	former   []string               // those that are not failed any more, oldest first
}

// Last returns the latest failure of a member.
func (s *Failures) Last(member string) (f Failure, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, ok = s.byMember[member]
	return f, ok
}

// Note updates the failures after a change of a member, with what e says about its address.
func (s *Failures) Note(now time.Time, n *membership.Notice, e *Evidence) {
	switch n.Type {
	case eventbus.MemberFailed:
		s.add(n.Member.Name, newFailure(now, n.Verdict, e.byAddr[netaddr.Unmap(n.Member.Addr)]))
	case eventbus.MemberJoin, eventbus.MemberLeave, eventbus.MemberReap:
		s.end(n.Member.Name)
	}
}

func (s *Failures) add(member string, f Failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byMember == nil {
		s.byMember, s.times = make(map[string]Failure), make(map[string][]time.Time)
		s.stopped = make(map[string]time.Time)
	}
	if f.Cause == Stopped {
		s.stopped[member] = f.Time
	}
	times := s.times[member]
	s.times[member] = append(times[max(len(times)+1-failureTimesMax, 0):], f.Time)
	s.byMember[member] = f
	s.former = slices.DeleteFunc(s.former, func(name string) bool { return name == member })
}

// Count returns how often a member has failed within diag.FailuresAge.
func (s *Failures) Count(member string, now time.Time) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range s.times[member] {
		if now.Sub(at) <= diag.FailuresAge {
			n++
		}
	}
	return n
}

// HasStopped reports whether one of the failures that Count counts had the cause Stopped.
func (s *Failures) HasStopped(member string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.stopped[member]
	return ok && now.Sub(at) <= diag.FailuresAge
}

// end notes that a member is not failed, or not any more.
//
// The failure is kept for a while, because an operator often asks for the cause after the member
// has returned.
func (s *Failures) end(member string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.byMember[member]; !known || slices.Contains(s.former, member) {
		return
	}
	if len(s.former) == formerFailuresMax {
		delete(s.byMember, s.former[0])
		delete(s.times, s.former[0])
		delete(s.stopped, s.former[0])
		s.former = slices.Delete(s.former, 0, 1)
	}
	s.former = append(s.former, member)
}

// newFailure concludes why a member has failed. v is nil if only the table of a peer shows the
// failure.
//
// Operators and scripts act on the cause, so it names only what this agent has observed. Without a
// check or a stream of its own, the cause is Reported.
func newFailure(now time.Time, v *swim.Verdict, seen observations) Failure {
	f := Failure{Time: now, Cause: Reported}
	if v == nil {
		return f
	}
	var ignored diag.Outcome
	if v.Refusing || seen.isSending(v.Since) {
		// The member was running despite refusals, so they come from a firewall or router.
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
func causeOf(o diag.Outcome) (cause, detail string) {
	switch o {
	case "":
		return NoResponse, "it did not answer pings"
	case diag.NoAnswer:
		return NoResponse, "its host answered neither pings nor connections"
	case diag.Rejected, diag.HostDown, diag.NoRoute:
		return NoResponse, "the network or a firewall reported its host as unreachable"
	case diag.Silent:
		return NoResponse, "its host accepted a connection, but the agent did not reply"
	case diag.Refused:
		return Stopped, "its host refused connections"
	case diag.OtherKey:
		return KeyMismatch, "it encrypts with a key that this agent does not have"
	case diag.LacksKey:
		return KeyMismatch, "it does not have this agent's primary key"
	case diag.Unencrypted:
		return KeyMismatch, "it has no key, but this agent has one"
	case diag.Encrypted:
		return KeyMismatch, "it has a key, but this agent has none"
	}
	return NoResponse, "a program at its address closed the connection without an ack"
}
