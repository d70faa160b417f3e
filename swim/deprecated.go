package swim

import "time"

// Former names. They remain so that programs written for them compile.

// Deprecated: use Interner.
type Directory = Interner

// Deprecated: use NewInterner.
func NewDirectory() *Directory { return NewInterner() }

// Deprecated: use NewPopulation.
func (d *Interner) Populate(members []Info) *Population { return d.NewPopulation(members) }

// Deprecated: use NameIndex.
type Ranking = NameIndex

// Deprecated: use ClockBase.
type Epoch = ClockBase

// Deprecated: use NewClockBase.
func NewEpoch(start time.Time) Epoch { return NewClockBase(start) }

// Deprecated: use SetBlocked.
func (n *Node) Hold(now time.Time, on bool) { n.SetBlocked(now, on) }

// Deprecated: use ReleaseEffects.
func (n *Node) Spare() { n.ReleaseEffects() }

// Deprecated: use NextDeadlineOffset.
func (n *Node) Due() time.Duration { return n.NextDeadlineOffset() }

// Deprecated: use InLargeInitialSync.
func (n *Node) Quiet() bool { return n.InLargeInitialSync() }

// Deprecated: use ExpeditePushPulls.
func (n *Node) Hurry(pushPulls int) { n.ExpeditePushPulls(pushPulls) }

// Former names of errors.
var (
	// Deprecated: use ErrIncarnationJump.
	ErrFar = ErrIncarnationJump
	// Deprecated: use ErrNotAdmitted.
	ErrAdmit = ErrNotAdmitted
	// Deprecated: use ErrWrongNode.
	ErrOtherNode = ErrWrongNode
	// Deprecated: use ErrDeclaredSize.
	ErrDeclared = ErrDeclaredSize
)

// Former names of events and timers.
const (
	// Deprecated: use EventPingAcked.
	EventPinged = EventPingAcked
	// Deprecated: use EventUDPFailed.
	EventStreamOnly = EventUDPFailed
	// Deprecated: use EventRejected.
	EventDegraded = EventRejected
	// Deprecated: use EventMetaBroadcast.
	EventMetaSent = EventMetaBroadcast
	// Deprecated: use TimerProxied.
	TimerServed = TimerProxied
)

// ExpediteGossip does nothing.
//
// Deprecated: all new broadcasts are sent immediately.
func (n *Node) ExpediteGossip() {}
