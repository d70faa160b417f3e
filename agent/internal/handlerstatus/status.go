// Package handlerstatus has the type that package handler reports and package httpapi shows. It
// keeps httpapi from importing handler, which handles SIGCHLD in process 1 of a container.
package handlerstatus

import "time"

// Status is the state of one handler. Its counters start again when a reload changes the handler.
type Status struct {
	Filters string // such as "member-join,user:deploy"
	Script  string // may contain secrets

	Runs, Failed uint64 // finished runs, and the failed ones among them
	// FailedInRow is the number of failed runs since the last one that succeeded.
	FailedInRow uint64
	// LastError is why the latest failed run failed, such as "exit status 1", and LastFailure is
	// when. LastError contains neither the script nor its output.
	LastError   string
	LastFailure time.Time

	// RunningSince is the start of the oldest run in progress, or zero. After a reload, that can be
	// a run of the handler's previous form, for which its events wait.
	RunningSince time.Time
	Queued       int    // events that wait
	Dropped      uint64 // events that were dropped because the queue was full
	// WaitingSince is when the oldest event that waits has arrived, or zero.
	WaitingSince time.Time
	// ForRun reports that "serf run" has started the run of RunningSince.
	ForRun bool
	// Stuck reports that a script should have ended, but has processes that cannot be killed.
	Stuck bool
}
