// Package env holds what all parts of a node share.
//
// Its state is the time, the random source, the timers, the effects, the counters and the identity
// of the local member. It knows no other member, no setting and no rule of the protocol.
package env

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"serf/swim/internal/effect"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

// Env is the environment of one node.
type Env struct {
	// Fields that every input uses come first. A simulation cycles through thousands of nodes, and
	// each of them has left the processor's cache before its next input.
	Timers  timer.Set
	now     int64
	clock   ClockBase
	Out     effect.Outbox
	leaving bool
	blocked bool
	name    []byte
	nameBuf [40]byte // memory of a name that fits
	addr    netip.AddrPort
	rng     *rand.Rand
	Stats   Counters

	nameText string
	versions table.Versions
}

// Init starts the time of a node. e must not be copied afterwards.
func (e *Env) Init(self *table.Info, now time.Time, rng *rand.Rand) {
	*e = Env{Timers: timer.NewSet(), clock: NewClockBase(now), rng: rng}
	e.name, e.nameText = append(e.nameBuf[:0], self.Name...), self.Name
	e.addr, e.versions = self.Addr, self.Versions
}

// Advance sets the time, which never runs backwards.
func (e *Env) Advance(now time.Time) { e.now = max(e.now, e.clock.Since(now)) }

// Now returns the time of the last input, in nanoseconds since the start.
func (e *Env) Now() int64 { return e.now }

// Time returns the time t nanoseconds after the start.
func (e *Env) Time(t int64) time.Time { return e.clock.At(t) }

// Suspended is that of the node's ClockBase.
func (e *Env) Suspended(now time.Time) time.Duration { return e.clock.Suspended(now) }

// Rand returns the random source.
func (e *Env) Rand() *rand.Rand { return e.rng }

// What messages say about the local member.

func (e *Env) Name() string             { return e.nameText }
func (e *Env) NameBytes() []byte        { return e.name }
func (e *Env) Addr() netip.AddrPort     { return e.addr }
func (e *Env) Versions() table.Versions { return e.versions }
func (e *Env) IsLeaving() bool          { return e.leaving }

// SetAddr changes the address of the local member.
func (e *Env) SetAddr(a netip.AddrPort) { e.addr = a }

// Leave marks the local member as leaving, for good.
func (e *Env) Leave() { e.leaving = true }

// IsBlocked reports whether the driver cannot send.
func (e *Env) IsBlocked() bool { return e.blocked }

// SetBlocked sets the result of IsBlocked.
func (e *Env) SetBlocked(on bool) { e.blocked = on }

// Malformed counts a message that could not be decoded, and returns err.
func (e *Env) Malformed(err error) error {
	e.Stats.Malformed++
	return err
}

// Counters is converted to swim.Stats, which describes the fields and has them in the same order.
type Counters struct {
	PingsAnswered, Probes, ProbeAcks uint64
	ProbesDegraded, ProbesUnsent, ProbeLateAcks, ProbeStreamAcks, ProbeFailures,
	ProbesPassedOver, ProbesVoid, ProbesMoved, ProbeNacks, ProbeStreams, ProbeStreamErrors uint64
	StaleAck, StaleNack, AckSource, NackSource uint64
	PingsOtherNode, RepliesReturned, Served, ServedAcks, ServedNacks, ServedRefused, ServedFull,
	PingsRefused uint64
	AliveApplied, AliveOldIncarnation, AliveSelfSame, AliveSelfLeft, AliveVersions, AliveName,
	AliveMeta, AliveAddress, AliveRefused, AliveConflict, AliveTableFull, AliveHeld uint64
	SuspectApplied, SuspectConfirmed, SuspectRepeated, SuspectUnknown, SuspectOldIncarnation,
	SuspectNotAlive, DeadApplied, DeadUnknown, DeadOldIncarnation, DeadRepeated,
	DeparturesDoubted, DeparturesUnverified, DeparturesRepeated, DeparturesDenied,
	SuspectsAsked, SuspectsUnasked, SuspectsRefused, ClaimsVerified, ClaimsConfirmed,
	ClaimsRepeated, ClaimsUnverified, AccusationFar, AccusationName, Refutations,
	SuspicionsPutOff, SuspicionsExpired, SuspicionsDegraded, Reaped uint64
	GossipRounds, GossipPackets, BroadcastRefused, UserReceived, UserSent uint64
	PushPulls, PushPullsServed, PushPullsSkipped, OtherClusters, StreamTests, PushPullFailures,
	MergeSkipped, MergeIncompatible, MergeRefused, StreamsServed, StreamFailures,
	UnexpectedExchange uint64
	Stalls, Absences                                                                 uint64
	Malformed, UnknownType                                                           uint64
	Alive, Suspect, Dead, Left, Health, Queued, Strangers, Suspicions, Serving, Open int
}

// Put stores v under k. Maps of a node are allocated with their first entry: most of them stay
// empty, and a lookup in a nil map needs no memory access.
func Put[K comparable, V any](m *map[K]V, k K, v V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[k] = v
}

// ClockBase converts times to nanoseconds since a start time.
type ClockBase struct {
	unix  int64 // start in Unix nanoseconds
	wall  bool  // start has no monotonic clock reading
	start time.Time
}

// NewClockBase returns a ClockBase that starts at start.
func NewClockBase(start time.Time) ClockBase {
	return ClockBase{start.UnixNano(), start == start.Round(0), start}
}

// Since returns the time since the start, like now.Sub. For the times of a simulation, which have
// no monotonic clock reading, it is ten times as fast.
func (e *ClockBase) Since(now time.Time) int64 {
	if e.wall {
		return now.UnixNano() - e.unix
	}
	return int64(now.Sub(e.start))
}

// Suspended returns by how much the wall clock has advanced more than the monotonic clock since the
// start, because the host was suspended or its clock was set. It is 0 without a monotonic clock.
func (e *ClockBase) Suspended(now time.Time) time.Duration {
	if e.wall {
		return 0
	}
	return time.Duration(now.UnixNano()-e.unix) - now.Sub(e.start)
}

// At returns the time t nanoseconds after the start.
func (e *ClockBase) At(t int64) time.Time { return e.start.Add(time.Duration(t)) }
