package sim

import (
	"fmt"
	"strconv"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/membership/valuetable"
	"serf/sim/internal/checker"
)

// SightKind is the kind of a change. It determines which fields of Sight are set.
type SightKind = checker.Kind

const (
	// SawStart: the host started. Clocks are its Lamport clocks, Floor those of its snapshot.
	SawStart = checker.SawStart
	// SawCrash: the host went down. Stats is set if it was leaving.
	SawCrash = checker.SawCrash
	// SawLeave: the host started to leave.
	SawLeave = checker.SawLeave
	// SawForce: the host forces Member to leave.
	SawForce = checker.SawForce
	// SawRecord: the state of Member in the host's failure detector changed from Was to Is.
	SawRecord = checker.SawRecord
	// SawStatus: the status of Member in the host's member table changed from StatusWas to
	// StatusIs.
	SawStatus = checker.SawStatus
	// SawChanged: all changes of members by one input have been reported.
	SawChanged = checker.SawChanged
	// SawEvent: the host's application received Event.
	SawEvent = checker.SawEvent
	// SawSend: the host's application sent the user event Event.Name.
	SawSend = checker.SawSend
	// SawClocks: the host's Lamport clocks changed to Clocks.
	SawClocks = checker.SawClocks
	// SawStats: the stats of the host, once a second.
	SawStats = checker.SawStats
	// SawForge: the host receives forged messages, or its snapshot has forged clocks. Event.Name is
	// the name of the forged user event, if any.
	SawForge = checker.SawForge
	// SawSuspend: the host is suspended, and receives nothing until SawResume.
	SawSuspend = checker.SawSuspend
	SawResume  = checker.SawResume
	// SawCalm: all members agree, and the network is healthy from now on.
	SawCalm = checker.SawCalm
	// SawConflictLost: the member lost a name conflict.
	SawConflictLost = checker.SawConflictLost
	// SawFault: Fault begins. Host is not set.
	SawFault = checker.SawFault
	// SawSync: the host has merged the state of another one, for the first time in this run, or in
	// a join that ignores old events and leads to an address that is not in its table. In the
	// first case, a snapshot of this run marks the user events before Clocks.Event as finished.
	// Floor.Event is then the event clock of the first peer, or an earlier time.
	SawSync = checker.SawSync
	// SawQuery: the host's application sent Query.
	SawQuery = checker.SawQuery
	// SawStep: the wall clock of the host has moved by Step.
	SawStep = checker.SawStep
	// SawReset: the clock of the host, which is down, has moved by Step.
	SawReset = checker.SawReset
	// SawWrite: the host's application has set Texts, and the host now has Values.
	SawWrite = checker.SawWrite
	// SawValues: the host's shared values have changed to Values, or it has read them from its disk.
	SawValues = checker.SawValues
	// SawSwap: the host and that of Member, which are down, have exchanged their addresses.
	SawSwap = checker.SawSwap
	// SawSaved: the host's disk now has Values. They are nil if the disk was wiped.
	SawSaved = checker.SawSaved
	// SawResult: the host's application has got the Result of a write. Texts and Values are those
	// of its SawWrite.
	SawResult = checker.SawResult
)

// Known is the state of a member in a failure detector: whether it is There, its Status and its
// Incarnation. The zero value is an unknown member.
type Known = checker.Known

// Clocks are the three Lamport clocks of a member: Member, Event and Query.
type Clocks = checker.Clocks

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
	Stamp               uint64 // of an event from World.EqualEvent
	Query               *membership.QueryParams
	Clocks, Floor       Clocks
	Stats               *membership.Stats
	Inbox               int  // SawStats: number of queued packets and new streams
	Recovered           bool // SawStart: from a snapshot
	OnlyNew             bool // SawStart: it must not deliver user events from before
	Late                bool // SawRecord: caused by an input that had been queued
	Prune               bool // SawForce: the member is also removed
	Fault               *Fault
	Step                time.Duration
	Values              *valuetable.Table
	Texts               map[string]string
	Result              *valuetable.Result
	Cause               Cause // the last input before the change
}

func (s *Sight) eventID() string { return (&checker.Sight{Event: s.Event, Stamp: s.Stamp}).EventID() }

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
		return head + fmt.Sprintf("receives %s %q ltime %d", s.Event.Type, s.eventID(), s.Event.LTime)
	case SawSend:
		return head + fmt.Sprintf("sends %q", s.eventID())
	case SawQuery:
		return head + fmt.Sprintf("sends the query %q to %v", s.Query.Name, s.Query.Nodes)
	case SawStep:
		return head + fmt.Sprintf("steps its clock by %v", s.Step)
	case SawReset:
		return head + fmt.Sprintf("will boot with its clock moved by %v", s.Step)
	case SawSwap:
		return head + fmt.Sprintf("exchanges its address with n%05d", s.Member)
	case SawWrite:
		return head + fmt.Sprintf("changes %d values at stamp %d", len(s.Texts), s.Values.Latest())
	case SawValues:
		return head + fmt.Sprintf("has %d values up to stamp %d", len(s.Values.Values()), s.Values.Latest())
	case SawSaved:
		if s.Values == nil {
			return head + "loses its saved values"
		}
		return head + fmt.Sprintf("saves the values up to stamp %d", s.Values.Latest())
	case SawResult:
		return head + fmt.Sprintf("reports the change at stamp %d: saved by %d, confirmed %v",
			s.Values.Latest(), s.Result.Saved, s.Result.Confirmed)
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
		return fmt.Sprintf("%12.6fs fault: %s", s.At.Seconds(), s.Fault.describe(strconv.Itoa))
	}
	return head + "?"
}
