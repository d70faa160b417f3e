// Package keyop has the options of an operation on the keys of all members. The agent and its
// listeners share them.
package keyop

import (
	"context"
	"errors"
)

// ErrNotStarted reports that a key change was not started because its client may have exited.
var ErrNotStarted = errors.New("no key was changed, because the client closed its side of the " +
	"connection while another key change was in progress")

// Options are the settings of one operation.
type Options struct {
	// Force proceeds although the view is doubtful or members do not respond.
	Force bool
	// InputEnded, unless it is nil, is closed at the end of the client's input. A change that still
	// waits for another one then fails with ErrNotStarted. The context cannot serve for this: a
	// server cannot tell a client that has exited from one that has closed only its sending side, as
	// "nc -N" does, so a change that has started must continue.
	InputEnded <-chan struct{}
}

type forceKey struct{}

// WithForce implements agent.ForceKeys.
func WithForce(ctx context.Context) context.Context { return context.WithValue(ctx, forceKey{}, true) }

// Of returns the options that a program has chosen with agent.ForceKeys.
func Of(ctx context.Context) Options { return Options{Force: ctx.Value(forceKey{}) != nil} }
