// Package attempt has the result of one attempt of a service check, and the limits that apply to
// a series of them.
//
// The agent, "serf render" and a release decide only by the [Kind] of a result. If each of them
// examined the error, one could take a server for busy that another takes for broken.
package attempt

import "time"

const (
	// FailuresToDown and PassesToUp are the numbers of results in a row that change the verdict
	// about a server. One slow response must not take it out of the load balancer.
	FailuresToDown, PassesToUp = 3, 2

	// BusyMax is the longest wait at a server that counts as busy. A list keeps no slower server, a
	// release waits no longer for its queue, and its agent then calls it [Hung].
	BusyMax = 30 * time.Second
)

// Kind is what an attempt has found.
type Kind uint8

const (
	// Passed means that the service works.
	Passed Kind = iota
	// Refused means that the service is not running. A web server on the same host reports that
	// with status 502.
	Refused
	// Failed is another error status, a response that is not HTTP, or a program that has failed.
	Failed
	// Slow means that the time limit has passed. Only this kind of failure can be due to a queue.
	Slow
	// Hung replaces Slow once the agent knows that no attempt has passed for BusyMax, however late.
	Hung
	// Unreachable means that the host has neither accepted nor refused the connection.
	Unreachable
)

// Result is the outcome of an attempt. The zero value is a pass.
type Result struct {
	Kind Kind
	// Err explains a failure to the operator. It is nil exactly if Kind is Passed.
	Err error
	// MaySkipQueue marks a pass that a proxy may have given without the application, such as a
	// redirect. If it is prompt, it does not show that the application has no queue.
	MaySkipQueue bool
}

// HasPassed reports whether the kind is Passed.
func (r Result) HasPassed() bool { return r.Kind == Passed }

// IsUnreached reports whether the attempt has found nothing that serves at the address.
func (r Result) IsUnreached() bool { return r.Kind == Refused || r.Kind == Unreachable }
