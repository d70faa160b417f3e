package membership

import (
	"errors"

	"serf/membership/internal/delivery"
	"serf/membership/internal/effect"
	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/membership/internal/wire"
)

// Errors of commands. Compare them using errors.Is. Texts that RPC clients may compare are those of
// HashiCorp Serf.
var (
	// ErrJoinState: Join was called after Leave or Shutdown.
	ErrJoinState = errors.New("Serf can't Join after Leave or Shutdown")
	// ErrLeaving: another Leave is in progress.
	ErrLeaving = errors.New("Leave already in progress")
	// ErrShutdown: Leave was called after Shutdown.
	ErrShutdown = errors.New("Leave called after Shutdown")
	// ErrStopped: Shutdown was called before the command, or during it.
	ErrStopped = effect.ErrStopped
	// ErrForceLeaveTimeout: a force-leave was applied here, but not gossiped within
	// BroadcastTimeout.
	ErrForceLeaveTimeout = errors.New("timed out broadcasting node removal")
	// ErrUpdateTimeout: new tags were applied here, but not gossiped within BroadcastTimeout.
	ErrUpdateTimeout = errors.New("timeout waiting for update broadcast")
	// ErrTagsTooLong: the encoded tags are longer than TagsBytesMax.
	ErrTagsTooLong = errors.New("Encoded length of tags exceeds limit of 512 bytes")
	// ErrJoinFailed: no target of a Join responded. Done.Failures contains the reasons.
	ErrJoinFailed = effect.ErrJoinFailed
	// ErrBusy: Config.CommandsMax commands are in progress.
	ErrBusy = effect.ErrBusy
	// ErrQueryVersion: the configured protocol version does not support queries.
	ErrQueryVersion = effect.ErrQueryVersion
	// ErrNoRelay: the member is unknown, or too old to relay responses.
	ErrNoRelay = effect.ErrNoRelay
	// ErrBroadcastDropped: the broadcast of a command was dropped because its queue was full.
	ErrBroadcastDropped = effect.ErrBroadcastDropped
)

// Errors in the Notice of an ignored message, in addition to those of package eventbus.
var (
	// ErrMessageEmpty: a user message has no type byte.
	ErrMessageEmpty = wire.ErrMessageEmpty
	// ErrMessageType: a message has an unknown type, or one that must not be sent in this way.
	ErrMessageType = wire.ErrMessageType
	// ErrIntentsFull: Config.IntentsMax intents about unknown members are stored.
	ErrIntentsFull = roster.ErrIntentsFull
	// ErrMembersFull: the table has Config.MembersMax members, and none has departed.
	ErrMembersFull = roster.ErrMembersFull
	// ErrStartupBufferFull: the startup buffer is full.
	ErrStartupBufferFull = delivery.ErrStartupBufferFull
	// ErrQueueDeep: a queue has at least Config.QueueDepthWarning broadcasts.
	ErrQueueDeep = spread.ErrQueueDeep
)

// DecodeError reports why a message could not be decoded. Compare the cause using errors.Is: it is
// an error of package msgpack, ErrMessageType or ErrMessageEmpty. See
// [serf/membership/internal/wire.DecodeError].
type DecodeError = wire.DecodeError
