// Package env holds what all parts of a member share: the name, address, tags and state of the
// local member, the time base, the random source, the settings, the counters, and the effects that
// the driver has not taken yet. It has no member table, and knows no rule of the protocol.
package env

import (
	"maps"
	"math"
	"math/rand/v2"
	"net/netip"
	"time"

	"serf/swim"
)

// Never is later than all other times. Times are nanoseconds since the start of the member.
const Never = math.MaxInt64

// State is the state of the local member.
type State uint8

// The states follow each other in this order, but Shutdown may come at any time.
const (
	Alive State = iota
	Leaving
	Left
	Shutdown
)

// Env is the environment of one member.
type Env struct {
	// The fields that each packet needs come first.
	outbox  *outbox
	pool    *Pool // nil outside simulations
	changed bool
	synced  bool
	state   State
	rng     *rand.Rand
	epoch   swim.ClockBase

	name        string
	addr        netip.AddrPort
	tags        map[string]string
	transitions uint64
	plainAcks   uint64
	Stats       Counters
}

// Counters is converted to membership.Counters, which describes the fields and has them in the same
// order.
type Counters struct {
	Joins, Leaves, Failures, Updates, Reaps, Forced, Flaps uint64
	MessageEmpty, MessageUnknown, MessageMalformed, StateEmpty, StateMalformed, StateEventNews,
	StateEventFailed, Held, HeldDropped, HeldExpired, EventUnheard, EventUnordered, EventRefused,
	EventLost, EventsReplaced, EventsFetched, Fetches, FetchFailures, Repairs, SendsDropped,
	SendsFailed, QueryUnknown uint64
	LTimeRefused, ClocksMoved, LeaveStale, JoinStale, JoinHeld, LeftRepeated, Refutes, Reasserts,
	IntentStored, IntentStale, IntentFull, IntentUsed, IntentExpired, MessageTooLarge, LeaveUnknown,
	LeaveNotAlive, UpdateUnknown, TagsMalformed, PruneDeferred, PruneCancelled, PrunesRepeated,
	MembersEvicted, MembersFull, Conflicts, ConflictVotes, ConflictsLost, Reconnects, ReconnectsSkipped,
	Rejoins, LostForgotten, QueueWarnings, QueuePruned uint64
	OffersDropped uint64
}

// New returns the environment of a member that starts now. pool may be nil.
func New(name string, addr netip.AddrPort, now time.Time, rng *rand.Rand, pool *Pool) Env {
	return Env{name: name, addr: addr, epoch: swim.NewClockBase(now), rng: rng, pool: pool}
}

// At returns now in nanoseconds since the start.
func (e *Env) At(now time.Time) int64 { return e.epoch.Since(now) }

// Time is the inverse of At.
func (e *Env) Time(at int64) time.Time { return e.epoch.At(at) }

// Deadline is At for a deadline. The zero time is Never.
func (e *Env) Deadline(t time.Time) int64 {
	if t.IsZero() {
		return Never
	}
	return e.At(t)
}

// Rand returns the random source.
func (e *Env) Rand() *rand.Rand { return e.rng }

// Name returns the name of the local member.
func (e *Env) Name() string { return e.name }

// Addr returns the address of the local member.
func (e *Env) Addr() netip.AddrPort { return e.addr }

// SetAddr changes the address.
func (e *Env) SetAddr(a netip.AddrPort) { e.addr = a }

// Tags returns the tags of the local member. They must not be modified.
func (e *Env) Tags() map[string]string { return e.tags }

// SetTags stores a copy of tags.
func (e *Env) SetTags(tags map[string]string) { e.tags = maps.Clone(tags) }

// State returns the state of the local member.
func (e *Env) State() State { return e.state }

// Stopped reports whether the state is Shutdown.
func (e *Env) Stopped() bool { return e.state == Shutdown }

// SetState changes the state.
func (e *Env) SetState(s State) { e.state, e.transitions = s, e.transitions+1 }

// Transitions returns how often the state has changed.
func (e *Env) Transitions() uint64 { return e.transitions }

// Synced reports whether a push/pull was merged in this run.
func (e *Env) Synced() bool { return e.synced }

// MarkSynced notes that a push/pull was merged.
func (e *Env) MarkSynced() { e.synced = true }

// HasPlainMembers reports whether the cluster may have members without digests, which run
// HashiCorp Serf.
func (e *Env) HasPlainMembers() bool { return e.plainAcks > 0 }

// PlainAcks returns the number of acks for which the cluster still counts as having members that
// cannot repair what they have missed: those without digests, and those whose streams fail. Digests
// spread it, because in a large cluster each member probes such a one only rarely.
func (e *Env) PlainAcks() uint64 { return e.plainAcks }

// SetPlainAcks sets the result of PlainAcks.
func (e *Env) SetPlainAcks(n uint64) { e.plainAcks = n }

// Changed reports whether this input did more than send packets and finish probes.
func (e *Env) Changed() bool { return e.changed }

// MarkChanged notes such a change, so that timers are armed at the end of the input.
func (e *Env) MarkChanged() { e.changed = true }

// EndInput resets Changed.
func (e *Env) EndInput() { e.changed = false }

// IsAlive reports whether the result of swim.Node.Lookup is a member that has not departed.
func IsAlive(m swim.MemberState, known bool) bool { return known && m.Status <= swim.Suspect }

// Unmap returns a with an IPv4 address in its 4-byte form.
func Unmap(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}
