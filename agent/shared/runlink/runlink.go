// Package runlink connects package run with the streams of an agent.
// Its state is the streams that runs use, and the addresses that are silent. It does not know what
// requests mean. They change nothing in the state machine, so they do not pass through it.
//
// Its API is not stable.
package runlink

import (
	"context"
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

type drainKey struct{}

// WithDrainRight states whether the client of a request may change tags, and thus drain. The first
// statement stays in force, so code that passes a request on cannot add the right.
func WithDrainRight(ctx context.Context, allowed bool) context.Context {
	if ctx.Value(drainKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, drainKey{}, allowed)
}

// MayDrain reports whether WithDrainRight has given ctx the right to drain.
func MayDrain(ctx context.Context) bool { return ctx.Value(drainKey{}) == true }

type urgentKey struct{}

// Urgent marks the context of a request that must not wait for others. It needs a short deadline.
//
// Requests that cancel a drain are urgent. The first attempt of such a request may take 200 ms, and
// each further attempt twice as long, up to 5 s.
func Urgent(ctx context.Context) context.Context { return context.WithValue(ctx, urgentKey{}, true) }

func isUrgent(ctx context.Context) bool { return ctx.Value(urgentKey{}) != nil }
