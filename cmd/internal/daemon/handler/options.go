package handler

import "time"

// ConcurrencyMax is the largest useful Options.Concurrency.
const ConcurrencyMax = 64

// WaitDefault is used when Options.Wait is 0. Scripts for a deployment take minutes, and the next
// scripts need their results. A hung script must not stop the others forever.
const WaitDefault = 5 * time.Minute

// Options configures how scripts are run. The zero value runs them like HashiCorp Serf: one after
// another.
type Options struct {
	// Wait is how long other handlers wait for one that is still running; 0 means WaitDefault. With
	// a negative value they do not wait: each handler runs independently of the others.
	Wait time.Duration
	// Timeout is the maximum duration of a run, after which its processes get SIGTERM, and later
	// SIGKILL. 0 means no limit.
	Timeout time.Duration
	// Concurrency is how many scripts one handler may run concurrently; less than 1 means 1. With
	// more than 1 there is no order, so handlers do not wait for each other either.
	Concurrency int
	// JSON passes events to scripts as a line of JSON on standard input, instead of the text that
	// HashiCorp Serf uses.
	JSON bool
	// ExtraEnvironment adds variables that HashiCorp Serf does not have; see environ.go.
	ExtraEnvironment bool
	// AnswerStdoutOnly excludes standard error from responses to queries.
	AnswerStdoutOnly bool
	// AnswerTruncate sends the end of a response that is too large, after a line with the omitted
	// size.
	AnswerTruncate bool
}

// wait returns how long handlers wait for each other; 0: not at all.
func (o *Options) wait() time.Duration {
	switch {
	case o.Wait < 0 || o.Concurrency > 1:
		return 0
	case o.Wait == 0:
		return WaitDefault
	}
	return o.Wait
}
