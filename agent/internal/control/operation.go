package control

import (
	"errors"

	"serf/agent"
	"serf/agent/auth"
	"serf/eventbus"
	"serf/membership"
)

// Operation is something that a client asks an agent to do.
type Operation uint8

// Operations.
const (
	Open         Operation = iota // login, health checks and the files of the page
	ReadMetrics                   // and the description of the API
	ReadMembers                   // with their tags and coordinates
	ReadEvents                    // with their payloads
	ReadStats                     // as in "serf info"
	ReadHandlers                  // the scripts in the stats, which can contain secrets
	ReadLog
	SendEvent
	SendQuery // or respond to one
	ChangeTags
	ChangeValues
	Join
	Leave
	ForceLeave
	ManageKeys
	RunDoctor
	RelayRun // a request of "serf run" to one member
)

// Role returns the role that the operation requires.
func (o Operation) Role() auth.Role {
	switch o {
	case Open:
		return auth.None
	case ReadMetrics:
		return auth.Metrics
	case ReadMembers, ReadEvents, ReadStats:
		return auth.Read
	case SendEvent, SendQuery, RelayRun:
		return auth.Event
	}
	return auth.Operator
}

// Outcome is the kind of result of an operation.
type Outcome uint8

// Outcomes. All except Succeeded are failures.
const (
	Succeeded Outcome = iota
	Invalid           // the request can never succeed
	TooLarge          // the request exceeds a limit of the agent
	Leaving           // the agent leaves or has stopped
	Busy              // or any other fault; a later attempt may succeed
)

// Classify returns the outcome of an operation that has returned err.
func Classify(err error) Outcome {
	is := func(targets ...error) bool {
		for _, target := range targets {
			if errors.Is(err, target) {
				return true
			}
		}
		return false
	}
	switch {
	case err == nil:
		return Succeeded
	case is(eventbus.ErrTooLarge, membership.ErrTagsTooLong):
		return TooLarge
	case is(eventbus.ErrName, eventbus.ErrPattern, agent.ErrReservedQueryName, agent.ErrReservedTag):
		return Invalid
	case is(membership.ErrLeaving, membership.ErrJoinState, membership.ErrShutdown, membership.ErrStopped, agent.ErrClosed):
		return Leaving
	}
	return Busy
}
