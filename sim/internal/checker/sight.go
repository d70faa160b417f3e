package checker

import (
	"fmt"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/membership/valuetable"
	"serf/swim"
)

// Kind is the kind of a change.
type Kind uint8

// The constants of package sim with these names explain the kinds.
const (
	SawStart Kind = iota + 1
	SawCrash
	SawLeave
	SawForce
	SawRecord
	SawStatus
	SawChanged
	SawEvent
	SawSend
	SawClocks
	SawStats
	SawForge
	SawSuspend
	SawResume
	SawCalm
	SawConflictLost
	SawFault
	SawSync
	SawQuery
	SawStep
	SawReset
	SawWrite
	SawValues
	SawSwap
	SawSaved
	SawResult
)

// Sight is what a checker needs to know of a sim.Sight.
type Sight struct {
	Kind          Kind
	At            time.Duration
	Host          int
	Life          int // the run of the host, counted from 1
	Member        int // the host whose member changed
	Was, Is       Known
	StatusIs      membership.Status
	Event         *eventbus.Event
	Stamp         uint64 // of a user event called EqualName
	Query         *membership.QueryParams
	Members       []*membership.Member // SawQuery: the table of the sender
	Clocks, Floor Clocks
	Stats         *membership.Stats
	Inbox         int  // SawStats: number of queued packets and new streams
	Recovered     bool // SawStart: from a snapshot
	OnlyNew       bool // SawStart: it must not deliver user events from before
	Late          bool // SawRecord: caused by an input that had been queued
	Prune         bool // SawForce: the member is also removed
	Fault         *Fault
	Step          time.Duration
	Values        *valuetable.Table // immutable
	Texts         map[string]string
	Result        *valuetable.Result
	Message       fmt.Stringer // names the message that caused the change; nil for other inputs
}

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

// Fault is a fault that begins.
type Fault struct {
	Kind  FaultKind
	Hosts []int
	Lasts time.Duration // until its hosts and the network work again
	Delay time.Duration // of each message, if the fault has one
	Waits time.Duration // in the sockets of slow hosts, at most
}

// FaultKind groups the faults that excuse the same.
type FaultKind uint8

const (
	FaultOther     FaultKind = iota
	FaultFreeze              // hosts do not run, and their inputs wait
	FaultDelay               // hosts run, but their inputs are late
	FaultSuspend             // hosts do not run, and their inputs are lost
	FaultPartition           // hosts are separated from all others
	FaultMove                // hosts get new addresses
	FaultPath                // some paths are closed, and others remain
	FaultLoad                // applications change tags, or send events or queries
)
