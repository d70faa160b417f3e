package membership

import (
	"errors"

	"serf/membership/internal/effect"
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
	// ErrBusy: Config.CommandsMax commands are in progress.
	ErrBusy = effect.ErrBusy
	// ErrNoRelay: the member is unknown, or too old to relay responses.
	ErrNoRelay = effect.ErrNoRelay
	// ErrBroadcastDropped: the broadcast of a command was dropped because its queue was full.
	ErrBroadcastDropped = effect.ErrBroadcastDropped
)

// ErrMessageType is in the Notice of an ignored message that has an unknown type, or one that must
// not be sent in this way.
var ErrMessageType = wire.ErrMessageType

// DecodeError reports why a message could not be decoded. See
// [serf/membership/internal/wire.DecodeError].
type DecodeError = wire.DecodeError
