package agent

import (
	"errors"

	"serf/agent/internal/app"
	"serf/agent/internal/joiner"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

// Errors of an [Agent], for use with errors.Is.
var (
	// ErrClosed is returned after the agent, subscription or query was closed.
	ErrClosed = errors.New("agent: closed")
	// ErrBusy is returned if too many commands are in progress. The command had no effect.
	ErrBusy = errors.New("agent: too many commands waiting")
	// ErrDoubtfulView is returned by operations on the keys of all members while the agent may not
	// know all of them: see [RatedView.Doubt] and [ForceKeys]. The operation had no effect.
	ErrDoubtfulView = errors.New("agent: view of the cluster is doubtful")
	// ErrNameConflict is returned by [Agent.Err] if another member uses the same name and won the
	// vote.
	ErrNameConflict = errors.New("agent: lost name conflict")
	// ErrResponseTooLarge is returned by [Query.Next] and [Query.All] if a member tried to send a
	// response of more than 64 KiB.
	ErrResponseTooLarge = errors.New("agent: response too large")
	// ErrStateTooLarge is reported to [Config.OnStateError] if the state is longer than
	// [StateBytesMax].
	ErrStateTooLarge = app.ErrStateTooLarge
	// ErrNoState is returned by [Agent.Join] if the [State] of the cluster could not be received or
	// merged. The text has the reason.
	ErrNoState = joiner.ErrNoState
	// ErrNoReceiver is returned by [Agent.Send] if the member has no [Config.OnMessage], like all
	// members that run HashiCorp Serf.
	ErrNoReceiver = errors.New("agent: member does not receive messages")
	// ErrNotDelivered is matched by those errors of [Agent.Send] after which the member has
	// certainly not got the message.
	ErrNotDelivered = errors.New("agent: message not delivered")
	// ErrReservedTag is returned for tags that [Config.TagFilter] rejects.
	ErrReservedTag = errors.New("agent: reserved tag")
	// ErrReservedQueryName is returned for names of queries that only Serf itself may send.
	//
	//lint:ignore ST1005 scripts match on this text
	ErrReservedQueryName = errors.New("Queries cannot contain the '_serf_' prefix")
)

// withPublicError makes errors of other packages also match [ErrBusy] or [ErrClosed].
func withPublicError(err error) error {
	switch {
	case err == nil:
		// There is no error to wrap.
	case errors.Is(err, membership.ErrBusy), errors.Is(err, swim.ErrBusy), errors.Is(err, eventbus.ErrQueriesFull):
		return &publicError{err, ErrBusy}
	case errors.Is(err, membership.ErrStopped):
		return &publicError{err, ErrClosed}
	}
	return err
}

// publicError is an error that also matches another one.
type publicError struct {
	error
	public error
}

func (e *publicError) Unwrap() []error { return []error{e.error, e.public} }

// SetupError is returned by [Start] if it cannot read a file of the configuration.
type SetupError struct{ Err error }

// Error returns the text of e.Err.
func (e *SetupError) Error() string { return e.Err.Error() }

// Unwrap returns e.Err.
func (e *SetupError) Unwrap() error { return e.Err }
