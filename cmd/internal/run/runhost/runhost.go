// Package runhost describes what the handlers and checks of a member offer to "serf run" and
// "serf release".
package runhost

import (
	"cmp"
	"context"
	"strings"
	"time"

	"serf/agent/shared/runlink"
)

// Scripts is what package handler offers to "serf run" and "serf release".
type Scripts interface {
	RunScripts
	ReleaseScripts
}

// RunScripts runs the scripts of handlers with the filter run:NAME or query:NAME.
type RunScripts interface {
	// Find describes the handlers for a name.
	Find(name string) Match
	// Reserve makes the handler of s busy. It returns nil, and does nothing, unless Find would
	// return one handler that is not busy and is signed if and only if s has a signer.
	Reserve(s Script) Slot
	// Stop ends the scripts that the handlers for a name are running for events and queries. It
	// returns a channel for each, which is closed when the script has ended.
	Stop(name string) []<-chan struct{}
}

// Slot is the place of one run among the concurrent scripts of a handler.
type Slot interface {
	// Run runs the script and waits for its end. The end of ctx ends the script. Run is called at
	// most once.
	Run(ctx context.Context) Exit
	// Output returns the end of the output so far, and the number of bytes before it. It may be
	// called concurrently with Run.
	Output() (end []byte, omitted int64)
	// Release lets the handler start another script.
	Release()
}

// Services controls the checked services of a member. The empty name stands for all of them.
type Services interface {
	// Drain announces a service as down, and as in a deploy with handler. After endDrain, it stays
	// down until an attempt passes. That counts as a part of the deploy only while it is watched.
	Drain(handler, service string) (endDrain func(), err error)
	// Watch repeats the check of a service at least at the given interval, until end is called.
	Watch(service string, interval time.Duration) (end func())
}

// DrainReason returns the reason of a drain for a handler.
func DrainReason(handler string) string { return "serf run " + handler }

// Stopped is the cause with which "serf run -stop" ends a script.
type Stopped struct {
	By string // the signer; may be empty
}

func (s Stopped) Error() string { return "stopped by " + cmp.Or(s.By, "serf run -stop") }

// Match describes the handlers for a name.
type Match struct {
	Handlers int
	Signed   bool // the filter is run:NAME
	Busy     bool // no further script may start now
	Running  int  // scripts, also of handlers that a reload has removed
	// Remaining names the processes of scripts that are being ended, as an addition to a message.
	Remaining string
}

// Script is one run of a handler.
type Script struct {
	Name, ID string
	Payload  []byte
	Signer   string // empty for a handler with the filter query:NAME
	Origin   runlink.Origin
	// IsPrivate means that Payload may be a secret, so the script's output is not logged.
	IsPrivate bool
	// ReleaseKind is release.Script.Kind. It is empty in a run.
	ReleaseKind string
	// Exclusive means that no other script of the handler runs until the slot is released.
	Exclusive bool
}

// Exit is the result of a script.
type Exit struct {
	Failure string // empty after exit status 0
	Status  int    // -1 if the script was killed or could not start
}

// FormatDuration formats d as users write it: 5m instead of 5m0s.
func FormatDuration(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
