package check

import (
	"errors"
	"net"
	"net/http"

	"serf/transport/sockerr"
)

// Kind is what an attempt has found. The agent, "serf render" and a release decide only by this, so
// that they cannot disagree about a server.
type Kind uint8

const (
	Passed Kind = iota
	// Refused means that the service is not running. A web server on the same host reports that with
	// status 502.
	Refused
	// Failed is another error status, a response that is not HTTP, or a program that has failed.
	Failed
	// Slow means that the time limit has passed. Only this kind of failure can be due to a queue.
	Slow
	// Unreachable means that the host has neither accepted nor refused the connection.
	Unreachable
)

// Result is the outcome of an attempt.
type Result struct {
	Kind Kind
	Err  error // nil if Kind is Passed
	// Redirect is the target of the redirect with which an attempt has passed without reaching its
	// page.
	Redirect string
	// doubt is the failure of the page behind Redirect, if the site may work in spite of it: the page
	// may reject only the check, or may always be slow.
	doubt error
	// leadsOn reports that the page behind a redirect has sent Redirect, as to a login.
	leadsOn bool
}

// HasWorked reports whether the page has responded as it should, and not only a redirect before it.
func (r Result) HasWorked() bool { return r == Result{} || r.leadsOn }

// Fault returns the timeout or the server error of the page behind Redirect, or nil. It counts once
// the page has worked.
func (r Result) Fault() error {
	if r.isLate() || r.hasServerError() {
		return r.doubt
	}
	return nil
}

func (r Result) isLate() bool { return errors.Is(r.doubt, errTimeout) }
func (r Result) hasServerError() bool {
	return errors.Is(r.doubt, badStatus(http.StatusInternalServerError))
}

// errTimeout is the failure of an attempt that has reached its time limit.
var errTimeout = errors.New("no result")

// resultOf returns the result for the error of a request or a program, which may be nil.
func resultOf(err error) Result {
	r := Result{Kind: Failed, Err: err}
	target, isRedirect := errors.AsType[redirect](err)
	op, isOp := errors.AsType[*net.OpError](err)
	switch {
	case err == nil, isRedirect:
		return Result{Redirect: string(target)}
	case sockerr.Refused(err), errors.Is(err, badStatus(http.StatusBadGateway)):
		r.Kind = Refused
	case isOp && op.Op == "dial":
		r.Kind = Unreachable
	case errors.Is(err, errTimeout):
		r.Kind = Slow
	}
	return r
}
