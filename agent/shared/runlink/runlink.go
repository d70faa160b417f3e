// Package runlink connects package run with the streams of an agent.
// Its state is the streams that runs use, and the addresses that are silent. It does not know what
// requests mean. They change nothing in the state machine, so they do not pass through it.
//
// Its API is not stable.
package runlink

import (
	"errors"
	"net/netip"
	"time"
)

// ErrOverloaded is the error of a request for which the agent had no stream.
var ErrOverloaded = errors.New("the agent of this command is overloaded by other runs")

// Request is a received request.
type Request struct {
	Origin
	// Hold is how long the reply may be delayed. It is 0 while streams are scarce.
	Hold time.Duration
	Body []byte
}

// Origin describes the agent that has sent a request. None of it is signed.
type Origin struct {
	Name  string
	Addr  netip.Addr
	LTime uint64
	// MayDrain reports that the client of that agent may change tags, which can also drain.
	MayDrain bool
}

// Options are the settings of a request. The zero value has no rights.
type Options struct {
	// MayDrain becomes Origin.MayDrain on the member.
	MayDrain bool
	// IsUrgent marks a request that must not wait for others. It needs a short deadline.
	//
	// Requests that cancel a drain are urgent. The first attempt of such a request may take 200 ms,
	// and each further attempt twice as long, up to 5 s.
	IsUrgent bool
}
