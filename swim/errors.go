package swim

import (
	"errors"

	"serf/broadcast"
	"serf/swim/internal/judge"
	"serf/swim/internal/ping"
	"serf/swim/internal/pushpull"
	"serf/swim/internal/stream"
	"serf/swim/internal/wire"
	"serf/swim/msgpack"
)

// Errors that inputs and commands return. Compare them with errors.Is.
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
)

// Errors that end an exchange.
var (
	// ErrRemote means that the peer replied with an error message. Its text follows.
	ErrRemote = stream.ErrRemote
	// ErrReply means that the reply does not match the request.
	ErrReply = stream.ErrReply
)

// Errors of a PathTest.
var (
	// ErrNoAck means that no ack arrived before the timeout.
	ErrNoAck = ping.ErrNoAck
	// ErrUnsent means that the operating system did not send the packet.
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
)

// ErrIncarnationJump means that the incarnation of a message is implausibly far above the known
// one.
var ErrIncarnationJump = judge.ErrIncarnationJump

// ErrIncompatible means that a peer uses unsupported protocol versions.
var ErrIncompatible = pushpull.ErrIncompatible

// ErrOtherCluster means that the agent at an address is not the expected member, and knows no
// member of this cluster.
var ErrOtherCluster = pushpull.ErrOtherCluster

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

// Why a dialled stream failed, for HandleFailure. [serf/swim/internal/stream] describes the causes.
type (
	StreamError   = stream.Error
	StreamFailure = stream.Failure
)

// The causes of a StreamError.
const (
	FailureLocal   = stream.FailureLocal
	FailureRefused = stream.FailureRefused
	FailureTimeout = stream.FailureTimeout
	FailureNoReply = stream.FailureNoReply
)
