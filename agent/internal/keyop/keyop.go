// Package keyop has the options of an operation on the keys of all members. The agent and its
// listeners share them.
package keyop

import "errors"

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

// Option changes the options of an operation.
type Option func(*Options)

// With returns the option that sets all of o.
func With(o Options) Option { return func(to *Options) { *to = o } }

// Collect returns the result of applying the options in order.
func Collect(options []Option) (o Options) {
	for _, option := range options {
		option(&o)
	}
	return o
}
