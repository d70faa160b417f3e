package swim

import (
	"errors"
	"net/netip"
	"time"

	"serf/broadcast"
	"serf/swim/internal/effect"
	"serf/swim/internal/env"
	"serf/swim/internal/judge"
	"serf/swim/internal/ping"
	"serf/swim/internal/pushpull"
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
	"serf/swim/msgpack"
)

// Info is the name, address and metadata that a member announces. See
// [serf/swim/internal/table.Info].
type Info = table.Info

// MemberState is the Info, incarnation and Status of one member. See
// [serf/swim/internal/table.MemberState].
type MemberState = table.MemberState

// The other types of the member table.
type (
	// Versions are the protocol versions that a member supports and uses. See
	// [serf/swim/internal/table.Versions].
	Versions = table.Versions
	// Status is [Alive], [Suspect], [Dead] or [Left]. See [serf/swim/internal/table.Status].
	Status = table.Status
	// View is an immutable snapshot of the member table. See [serf/swim/internal/table.View].
	View = table.View
	// Population is the set of members with which the nodes of a simulation start. See
	// [serf/swim/internal/table.Population].
	Population = table.Population
	// NameIndex orders the names of members. See [serf/swim/internal/table.NameIndex].
	NameIndex = table.NameIndex
)

// The values are those of push/pull messages.
const (
	Alive   = table.Alive
	Suspect = table.Suspect
	Dead    = table.Dead
	Left    = table.Left
)

// SameAddr reports whether a and b are equal, with IPv4 addresses in either form.
func SameAddr(a, b netip.AddrPort) bool { return table.SameAddr(a, b) }

// The outputs of a node.
type (
	// Effect is an action for the driver, or an Event for the application. See
	// [serf/swim/internal/effect.Effect].
	Effect = effect.Effect
	// EffectKind says which action an Effect is, such as [EffectPacket]. See
	// [serf/swim/internal/effect.Kind].
	EffectKind = effect.Kind
	// Event reports a change in the cluster. See [serf/swim/internal/effect.Event].
	Event = effect.Event
	// EventKind is the type of an Event, such as [EventJoin]. See
	// [serf/swim/internal/effect.EventKind].
	EventKind = effect.EventKind
	// Exchange identifies a stream with one request and at most one reply. See
	// [serf/swim/internal/effect.Exchange].
	Exchange = effect.Exchange
	// Verdict says on what grounds a node has marked a member dead. See
	// [serf/swim/internal/effect.Verdict].
	Verdict = effect.Verdict
)

// The kinds of effects and events. These commands describe each of them:
//
//	go doc serf/swim/internal/effect.Packet
//	go doc serf/swim/internal/effect.EventJoin
const (
	EffectPacket = effect.Packet
	EffectDial   = effect.Dial
	EffectReply  = effect.Reply
	EffectClose  = effect.Close
	EffectEvent  = effect.Deliver

	EventJoin             = effect.EventJoin
	EventLeave            = effect.EventLeave
	EventUpdate           = effect.EventUpdate
	EventConflict         = effect.EventConflict
	EventUser             = effect.EventUser
	EventPingAcked        = effect.EventPingAcked
	EventExchange         = effect.EventExchange
	EventLeft             = effect.EventLeft
	EventMetaBroadcast    = effect.EventMetaBroadcast
	EventProbeFailed      = effect.EventProbeFailed
	EventProbeLate        = effect.EventProbeLate
	EventSuspicionExpired = effect.EventSuspicionExpired
	EventRefuted          = effect.EventRefuted
	EventUDPFailed        = effect.EventUDPFailed
	EventReclaimed        = effect.EventReclaimed
	EventReaped           = effect.EventReaped
	EventPushPull         = effect.EventPushPull
	EventPushPullFailed   = effect.EventPushPullFailed
	EventRejected         = effect.EventRejected
	EventVersions         = effect.EventVersions
	EventRefused          = effect.EventRefused
	EventDigest           = effect.EventDigest
	EventAbsent           = effect.EventAbsent
)

// Accepted returns the exchange number of the i-th accepted stream.
func Accepted(i uint64) Exchange { return effect.Accepted(i) }

// Timer is the purpose of a deadline. See [serf/swim/internal/timer.Kind].
type Timer = timer.Kind

// The kinds of timers. [serf/swim/internal/timer] describes them.
const (
	TimerNone      = timer.None
	TimerProbeLate = timer.ProbeLate
	TimerProbeEnd  = timer.ProbeEnd
	TimerProbe     = timer.Probe
	TimerGossip    = timer.Gossip
	TimerPushPull  = timer.PushPull
	TimerReap      = timer.Reap
	TimerProxied   = timer.Proxied
	TimerPing      = timer.Ping
	TimerSuspicion = timer.Suspicion
)

// ClockBase converts times to nanoseconds since a start time. See
// [serf/swim/internal/env.ClockBase].
type ClockBase = env.ClockBase

// NewClockBase returns a ClockBase that starts at start.
func NewClockBase(start time.Time) ClockBase { return env.NewClockBase(start) }

// Digester adds digests of the state to probes. See [serf/swim/internal/ping.Digester].
type Digester = ping.Digester

// Why a dialled stream failed.
type (
	// StreamError tells [Node.HandleFailure] why a dialled stream failed. See
	// [serf/swim/internal/stream.Error].
	StreamError = stream.Error
	// StreamFailure is the cause of a StreamError, such as [FailureRefused]. See
	// [serf/swim/internal/stream.Failure].
	StreamFailure = stream.Failure
)

// The causes of a StreamError. [serf/swim/internal/stream.FailureLocal] describes them.
const (
	FailureLocal   = stream.FailureLocal
	FailureRefused = stream.FailureRefused
	FailureTimeout = stream.FailureTimeout
	FailureNoReply = stream.FailureNoReply
)

// Errors that inputs and commands return, or that end an exchange. Compare them with errors.Is.
var (
	// ErrUnknownType means that a message has an unknown type, or one that is not allowed here.
	ErrUnknownType = errors.New("unknown message type")
	// ErrEmpty means that a packet or stream contains no message.
	ErrEmpty = errors.New("missing message type byte")
	// ErrWrongNode means that a ping names another member.
	ErrWrongNode = ping.ErrWrongNode
	// ErrNotAllowed means that an address is outside Config.CIDRsAllowed.
	ErrNotAllowed = judge.ErrNotAllowed
	// ErrLeaving means that the local member has left. It cannot return.
	ErrLeaving = stream.ErrLeaving
	// ErrNameRequired means that Config.RequireNodeNames is set and the target has no name.
	ErrNameRequired = stream.ErrNameRequired
	// ErrBusy means that too many operations are in progress.
	ErrBusy = stream.ErrBusy
	// ErrTooLarge is the error of package broadcast.
	ErrTooLarge = broadcast.ErrTooLarge
	// ErrRemote means that the peer replied with an error message. Its text follows.
	ErrRemote = stream.ErrRemote
	// ErrReply means that the reply does not match the request.
	ErrReply = stream.ErrReply
	// ErrIncompatible means that a peer uses unsupported protocol versions. To join Serf agents,
	// set Config.DelegateMin, DelegateMax and DelegateVersion to 2, 5 and 4.
	ErrIncompatible = pushpull.ErrIncompatible
	// ErrOtherCluster means that the agent at an address is not the expected member, and knows no
	// member of this cluster.
	ErrOtherCluster = pushpull.ErrOtherCluster
	// ErrNoAck means that no ack arrived before the timeout of a PathTest.
	ErrNoAck = ping.ErrNoAck
	// ErrUnsent means that the operating system did not send the packet of a PathTest.
	ErrUnsent = ping.ErrUnsent
)

// Reasons for which an alive message is rejected. EventRejected contains them.
var (
	// ErrVersions means that the protocol versions are missing or invalid.
	ErrVersions = judge.ErrVersions
	// ErrTableFull means that the table contains Config.MembersMax members.
	ErrTableFull = judge.ErrTableFull
	// ErrName means that a member name is empty or longer than Config.NameBytesMax.
	ErrName = judge.ErrName
	// ErrMeta means that the metadata is longer than MetaBytesMax.
	ErrMeta = judge.ErrMeta
	// ErrNotAdmitted means that Config.Admit or Config.AdmitMerge returned an error.
	ErrNotAdmitted = judge.ErrNotAdmitted
	// ErrIncarnationJump means that the incarnation of a message is implausibly far above the known
	// one.
	ErrIncarnationJump = judge.ErrIncarnationJump
)

// Causes of a DecodeError, in addition to those of package msgpack. Compare them with errors.Is.
var (
	// ErrShort means that the input ends within a value, or a declared length exceeds the remaining
	// input.
	ErrShort = msgpack.ErrShort
	// ErrType means that a value has the wrong type for its field, or a message is not of the
	// expected type.
	ErrType = msgpack.ErrType
	// ErrAddress means that an address has neither 4 nor 16 bytes.
	ErrAddress = wire.ErrAddress
	// ErrDeclaredSize means that a declared count or length is negative or above its limit.
	ErrDeclaredSize = wire.ErrDeclaredSize
)

// The messages of the protocol. [serf/swim/internal/wire] describes them and their encoding.
type (
	// MessageType is the first byte of a message, such as [TypePushPull]. See
	// [serf/swim/internal/wire.MessageType].
	MessageType = wire.MessageType
	// State is the content of a push/pull. See [serf/swim/internal/wire.State].
	State = wire.State
	// Ping asks a member for an Ack. See [serf/swim/internal/wire.Ping].
	Ping = wire.Ping
	// IndirectPing asks a helper to ping another member. See
	// [serf/swim/internal/wire.IndirectPing].
	IndirectPing = wire.IndirectPing
	// Ack is the reply to a Ping. See [serf/swim/internal/wire.Ack].
	Ack = wire.Ack
	// Nack reports that the target of an IndirectPing has not acked. See
	// [serf/swim/internal/wire.Nack].
	Nack = wire.Nack
	// SuspectMessage announces that a member is suspect. See
	// [serf/swim/internal/wire.SuspectMessage].
	SuspectMessage = wire.SuspectMessage
	// DeadMessage announces that a member is dead or has left. See
	// [serf/swim/internal/wire.DeadMessage].
	DeadMessage = wire.DeadMessage
	// AliveMessage announces a member, or refutes a message about it. See
	// [serf/swim/internal/wire.AliveMessage].
	AliveMessage = wire.AliveMessage
	// DecodeError reports why a message could not be decoded. See [serf/swim/msgpack.DecodeError].
	DecodeError = msgpack.DecodeError[MessageType]
)

// The types of messages, and the limits of their contents.
const (
	TypePing         = wire.TypePing
	TypeIndirectPing = wire.TypeIndirectPing
	TypeAck          = wire.TypeAck
	TypeSuspect      = wire.TypeSuspect
	TypeAlive        = wire.TypeAlive
	TypeDead         = wire.TypeDead
	TypePushPull     = wire.TypePushPull
	TypeUser         = wire.TypeUser
	TypeNack         = wire.TypeNack
	TypeError        = wire.TypeError
	MetaBytesMax     = wire.MetaBytesMax
	StateMembersMax  = wire.StateMembersMax
	UserBytesMax     = wire.UserBytesMax
)

// These functions append a message, starting with its type byte, or a part of one.

func AppendAlive(dst []byte, m *AliveMessage) []byte        { return wire.AppendAlive(dst, m) }
func AppendSuspect(dst []byte, m *SuspectMessage) []byte    { return wire.AppendSuspect(dst, m) }
func AppendDead(dst []byte, m *DeadMessage) []byte          { return wire.AppendDead(dst, m) }
func AppendPing(dst []byte, m *Ping) []byte                 { return wire.AppendPing(dst, m) }
func AppendIndirectPing(dst []byte, m *IndirectPing) []byte { return wire.AppendIndirectPing(dst, m) }
func AppendAck(dst []byte, m *Ack) []byte                   { return wire.AppendAck(dst, m) }
func AppendNack(dst []byte, m *Nack) []byte                 { return wire.AppendNack(dst, m) }

// AppendState appends the push/pull s, which a driver sends for an Effect with a State.
func AppendState(dst []byte, s *State) []byte     { return wire.AppendState(dst, s) }
func AppendStateHead(dst []byte, s *State) []byte { return wire.AppendStateHead(dst, s) }
func AppendStateMembers(dst []byte, members []MemberState) []byte {
	return wire.AppendStateMembers(dst, members)
}
func AppendErrorMessage(dst []byte, text string) []byte { return wire.AppendErrorMessage(dst, text) }
func AppendUserStream(dst, payload []byte) []byte       { return wire.AppendUserStream(dst, payload) }

// These functions decode what the ones above append. Errors are of type *DecodeError.

func DecodeAlive(b []byte) (AliveMessage, error)        { return wire.DecodeAlive(b) }
func DecodeSuspect(b []byte) (SuspectMessage, error)    { return wire.DecodeSuspect(b) }
func DecodeDead(b []byte) (DeadMessage, error)          { return wire.DecodeDead(b) }
func DecodePing(b []byte) (Ping, error)                 { return wire.DecodePing(b) }
func DecodeIndirectPing(b []byte) (IndirectPing, error) { return wire.DecodeIndirectPing(b) }
func DecodeAck(b []byte) (Ack, error)                   { return wire.DecodeAck(b) }
func DecodeNack(b []byte) (Nack, error)                 { return wire.DecodeNack(b) }

// DecodeState decodes a message of type TypePushPull, for [Node.HandleState].
func DecodeState(b []byte) (*State, error) { return wire.DecodeState(b) }
func DecodeStateSharing(b []byte, known *View) (*State, error) {
	return wire.DecodeStateSharing(b, known)
}
func DecodeErrorMessage(b []byte) (string, error) { return wire.DecodeErrorMessage(b) }
func DecodeUserStream(b []byte) ([]byte, error)   { return wire.DecodeUserStream(b) }
func ParseVersions(b []byte) Versions             { return wire.ParseVersions(b) }
