// Package hangup marks the context of a request with the end of its client's input. A server cannot
// tell a client that has exited from one that has closed only its sending side, as "nc -N" does, so
// the end of the input must not cancel the context. The mark passes through implementations of
// rpc.Backend, whose methods cannot get another argument.
package hangup

import (
	"context"
	"errors"
)

// ErrNotStarted reports that a key change was not started because its client may have exited.
var ErrNotStarted = errors.New("no key was changed, because the client closed its side of the " +
	"connection while another key change was in progress")

type key struct{}

// With returns a marked copy of ctx. The server closes inputEnded at the end of the client's input.
func With(ctx context.Context, inputEnded <-chan struct{}) context.Context {
	return context.WithValue(ctx, key{}, inputEnded)
}

// Done returns the channel that was passed to [With], or nil if ctx is not marked.
func Done(ctx context.Context) <-chan struct{} {
	inputEnded, _ := ctx.Value(key{}).(<-chan struct{})
	return inputEnded
}
