package transport

import (
	"errors"

	"serf/transport/sockerr"
)

// Refused reports whether err, an error of Dial, proves that the host of the peer is up and that no
// process listens on the port.
//
// On Linux, a refusal by a firewall does not count if it sends ICMP messages, as most do. Windows
// retries refused connections for two seconds before it returns this error.
func Refused(err error) bool {
	_, rejected := errors.AsType[*rejectedError](err)
	return sockerr.Refused(err) && !rejected
}

// Unreachable reports whether err, an error of Dial, means that the peer did not respond, or that a
// router or firewall on the way reported an error. All other errors have their cause on this host.
func Unreachable(err error) bool {
	_, rejected := errors.AsType[*rejectedError](err)
	return sockerr.Timeout(err) || sockerr.HostUnreachable(err) || rejected
}

// rejectedError means that a firewall or router refused a connection.
type rejectedError struct {
	error
	prohibited bool
}

// Prohibited reports whether the ICMP message is one of a firewall, and not of a missing host or
// route.
func (e *rejectedError) Prohibited() bool { return e.prohibited }

func (e *rejectedError) Unwrap() error { return e.error }
