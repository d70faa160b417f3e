// Package sockerr classifies the errors of sockets on all systems.
//
// Programs that embed a member do not need this package, and its API is not stable.
//
// On Windows, constants such as syscall.ECONNREFUSED compile, but sockets return other numbers.
// Portable code therefore calls these functions. They recognise the constants on Windows too,
// because the in-memory network returns them.
package sockerr

import (
	"errors"
	"net"
	"syscall"
)

// Refused reports whether a connection was refused.
func Refused(err error) bool { return is(err, syscall.ECONNREFUSED) }

// Reset reports whether the peer has ended a connection while it was in use.
func Reset(err error) bool { return is(err, syscall.ECONNRESET) || is(err, syscall.EPIPE) }

// InUse reports whether another socket has the local address.
func InUse(err error) bool { return is(err, syscall.EADDRINUSE) }

// NotLocal reports whether no interface of this host has the local address.
func NotLocal(err error) bool { return is(err, syscall.EADDRNOTAVAIL) }

// HostUnreachable reports whether this host or a router has found no way to the host of the peer.
func HostUnreachable(err error) bool { return is(err, syscall.EHOSTUNREACH) }

// NoRoute reports whether there is no way to the peer's host or to its network.
func NoRoute(err error) bool { return HostUnreachable(err) || is(err, syscall.ENETUNREACH) }

// Prohibited reports whether a rule of this host, such as one of its firewall, forbids the traffic.
func Prohibited(err error) bool { return is(err, syscall.EPERM) || is(err, syscall.EACCES) }

// Timeout reports whether a deadline of the program or of the system has passed.
func Timeout(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return (ok && e.Timeout()) || is(err, syscall.ETIMEDOUT)
}

func is(err error, errno syscall.Errno) bool {
	other, ok := native[errno]
	return errors.Is(err, errno) || (ok && errors.Is(err, other))
}
