package sim

import (
	"fmt"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

// Checker verifies one invariant of a simulated cluster.
type Checker interface {
	// Name returns the name of the invariant for reports.
	Name() string
	// See is called with each change, in order. It returns an error if the change violates the
	// invariant. s and its Stats are valid only during the call.
	See(s *Sight) error
}

// SightKind is the kind of a change. It determines which fields of Sight are set.
type SightKind uint8

const (
	// SawStart: the host started. Clocks are its Lamport clocks, Floor those of its snapshot.
	SawStart SightKind = iota + 1
	// SawCrash: the host went down. Stats is set if it was leaving.
	SawCrash
	// SawLeave: the host started to leave.
	SawLeave
	// SawForce: the host forces Member to leave.
	SawForce
	// SawRecord: the state of Member in the host's failure detector changed from Was to Is.
	SawRecord
	// SawStatus: the status of Member in the host's member table changed from StatusWas to
	// StatusIs.
	SawStatus
	// SawChanged: all changes of members by one input have been reported.
	SawChanged
	// SawEvent: the host's application received Event.
	SawEvent
	// SawSend: the host's application sent the user event Event.Name.
	SawSend
	// SawClocks: the host's Lamport clocks changed to Clocks.
	SawClocks
	// SawStats: the stats of the host, once a second.
	SawStats
	// SawForge: the host receives forged messages, or its snapshot has forged clocks. Event.Name is
	// the name of the forged user event, if any.
	SawForge
	// SawSuspend: the host is suspended, and receives nothing until SawResume.
	SawSuspend
	SawResume
	// SawCalm: all members agree, and the network is healthy from now on.
	SawCalm
	// SawConflictLost: the member lost a name conflict.
	SawConflictLost
	// SawFault: Fault begins. Host is not set.
	SawFault
	// SawSync: the host has merged the state of another one, for the first time in this run, or in
	// a join that ignores old events and leads to an address that is not in its table.
	SawSync
	// SawQuery: the host's application sent Query.
	SawQuery
)

// Known is the state of a member in a failure detector. The zero value is an unknown member.
type Known struct {
	There       bool
	Status      swim.Status
	Incarnation uint32
}

// String returns the status and incarnation, or "unknown".
func (k Known) String() string {
	if !k.There {
		return "unknown"
	}
	return fmt.Sprintf("%v(%d)", k.Status, k.Incarnation)
}

// Clocks are the three Lamport clocks of a member.
type Clocks struct{ Member, Event, Query uint64 }

// Sight is one change in a simulated cluster.
type Sight struct {
	Kind                SightKind
	At                  time.Duration
	Host                int
	Life                int // the run of the host, counted from 1
	Member              int // the host whose member changed
	Was, Is             Known
	StatusWas, StatusIs membership.Status
	Event               *eventbus.Event
	Query               *membership.QueryParams
	Clocks, Floor       Clocks
	Stats               *membership.Stats
	Inbox               int  // SawStats: number of queued packets and new streams
	Recovered           bool // SawStart: from a snapshot
	OnlyNew             bool // SawStart: it must not deliver user events from before
	Late                bool // SawRecord: caused by an input that had been queued
	Fault               *Fault
	Cause               Cause // the last input before the change
}

// String describes s in one line.
func (s *Sight) String() string {
	head := fmt.Sprintf("%12.6fs n%05d/%d ", s.At.Seconds(), s.Host, s.Life)
	switch s.Kind {
	case SawStart:
		return head + "starts"
	case SawCrash:
		return head + "crashes"
	case SawLeave:
		return head + "leaves"
	case SawForce:
		return head + fmt.Sprintf("forces n%05d out", s.Member)
	case SawRecord:
		return head + fmt.Sprintf("n%05d %v -> %v", s.Member, s.Was, s.Is)
	case SawStatus:
		return head + fmt.Sprintf("n%05d %v -> %v", s.Member, s.StatusWas, s.StatusIs)
	case SawEvent:
		return head + fmt.Sprintf("receives %s %q ltime %d", s.Event.Type, eventID(s.Event), s.Event.LTime)
	case SawSend:
		return head + fmt.Sprintf("sends %q", eventID(s.Event))
	case SawQuery:
		return head + fmt.Sprintf("sends the query %q to %v", s.Query.Name, s.Query.Nodes)
	case SawSync:
		return head + "has joined"
	case SawClocks:
		return head + fmt.Sprintf("clocks %d %d %d", s.Clocks.Member, s.Clocks.Event, s.Clocks.Query)
	case SawStats:
		return head + fmt.Sprintf("holds %d members", s.Stats.Members)
	case SawForge:
		return head + "gets forged Lamport times"
	case SawSuspend:
		return head + "is suspended"
	case SawResume:
		return head + "resumes"
	case SawCalm:
		return fmt.Sprintf("%12.6fs all agree", s.At.Seconds())
	case SawConflictLost:
		return head + "gives up its name"
	case SawFault:
		return fmt.Sprintf("%12.6fs fault: %s", s.At.Seconds(), s.Fault.describe())
	}
	return head + "?"
}

// Violation describes a violated invariant.
type Violation struct {
	At      time.Duration
	Checker string
	Err     error
	// Last has the last changes. The final one violated the invariant.
	Last []string
}

// Error returns the time, the invariant and the cause.
func (v *Violation) Error() string { return fmt.Sprintf("at %v %s: %v", v.At, v.Checker, v.Err) }

// lastMax is the number of changes in a Violation.
const lastMax = 24

// watch holds the checkers and the last changes.
type watch struct {
	checkers   []Checker
	tracer     *tracer
	last       [lastMax]Sight
	now        Sight // the change that the checkers see
	seen       int
	broken     *Violation
	cause      Cause         // the last input
	checkpoint time.Duration // see World.Checkpoint; 0: none
}

// Check adds checkers. It must be called before the first Start.
func (w *World) Check(checkers ...Checker) {
	if len(w.watch.checkers) == 0 {
		w.At(statsInterval, w.lookAround)
	}
	w.watch.checkers = append(w.watch.checkers, checkers...)
}

// Invariants returns checkers of all invariants.
func Invariants(w *World) []Checker {
	return []Checker{
		incarnationMonotone{}, newNoResurrection(), legalTransition{}, newSelfOnlyRaises(), newBounded(w),
		newLamportMonotone(), newExactlyOnceEvents(w), newNoFalseLeave(), newInformed(), clocksMeet{}, keptNames{}, new(healthRecovers),
		newVerdictsHaveOrigins(), newNoFalseFailure(w.Config().Swim), newNoOldEvents(w), newQueriesArrive(w),
	}
}

// Settler is a checker with a second invariant, which holds once the cluster has had time to
// converge.
type Settler interface {
	Checker
	// Settled returns an error if this invariant does not hold yet.
	Settled(w *World) error
}

// Checkpoint makes Settled ignore the user events that are sent from now on, until the next call.
// Under a steady load, some events are always on their way.
func (w *World) Checkpoint() { w.watch.checkpoint = w.Now() }

// Settled reports whether the cluster has converged. It returns the first invariant that does not
// hold yet and the cause, or nil if all hold.
func (w *World) Settled() (invariant string, err error) {
	if err := w.Converged(); err != nil {
		return "converged", err
	}
	for _, c := range w.watch.checkers {
		if s, ok := c.(Settler); ok {
			if err := s.Settled(w); err != nil {
				return s.Name(), err
			}
		}
	}
	return "", nil
}

// Violation returns the first violation, or nil. The simulation stops at a violation.
func (w *World) Violation() *Violation { return w.watch.broken }

// watched reports whether there are checkers or a tracer.
func (w *World) watched() bool { return len(w.watch.checkers) > 0 || w.watch.tracer != nil }

// see passes s to all checkers.
func (w *World) see(seen Sight) {
	if !w.watched() || w.watch.broken != nil {
		return
	}
	s := &w.watch.now // avoids an allocation for each change
	*s = seen
	s.At, s.Cause = w.Now(), w.watch.cause
	if s.Kind != SawStats && s.Kind != SawClocks && s.Kind != SawChanged {
		w.watch.last[w.watch.seen%lastMax] = *s
		w.watch.seen++
	}
	if w.watch.tracer != nil {
		w.watch.tracer.see(s)
	}
	for _, c := range w.watch.checkers {
		if err := c.See(s); err != nil {
			w.Break(c.Name(), err)
			return
		}
	}
}

// Break records a violation, unless there is one already, and stops the simulation.
func (w *World) Break(checker string, err error) {
	if w.watch.broken != nil {
		return
	}
	v := &Violation{At: w.Now(), Checker: checker, Err: err}
	for i := max(0, w.watch.seen-lastMax); i < w.watch.seen; i++ {
		v.Last = append(v.Last, w.watch.last[i%lastMax].String())
	}
	w.watch.broken = v
}
