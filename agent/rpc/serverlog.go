package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"serf/agent/internal/control"
	"serf/agent/journal"
)

// component is the name of the server in the log.
const component = "agent.ipc"

var (
	// errLogin ends a connection that did not authenticate in time.
	errLogin = errors.New("authentication timed out")
	// errIncomplete ends a connection with an incomplete request.
	errIncomplete = errors.New("incomplete request")
)

// tlsError is a failed TLS handshake.
type tlsError struct{ err error }

func (e tlsError) Error() string { return e.err.Error() }
func (e tlsError) Unwrap() error { return e.err }

// headerError is an invalid request header. The log distinguishes it from an invalid body.
type headerError struct{ err error }

func (e headerError) Error() string { return e.err.Error() }
func (e headerError) Unwrap() error { return e.err }

func (c *conn) headerError(err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return headerError{err}
}

// readError converts the error of an expired deadline to one that names the reason.
func (c *conn) readError(err error) error {
	switch {
	case !errors.Is(err, os.ErrDeadlineExceeded):
		return err
	case c.unauthenticated.Load():
		return errLogin
	}
	return fmt.Errorf("%w after %v", errIncomplete, c.server.cfg.RequestTimeout)
}

// logClose logs and counts why a connection ends, unless the end is normal. Clients can cause these
// lines, so they are rate-limited.
//
// An error can match several cases, and the first one wins. A headerError can wrap any error of a
// read, and a tlsError can wrap a net.Error, so the general cases come last.
func (c *conn) logClose(err error) {
	var header headerError
	var network net.Error
	switch {
	case err == io.EOF, err == errHangUp, errors.Is(err, net.ErrClosed), errors.Is(err, io.ErrClosedPipe), errors.Is(err, context.Canceled), c.server.ctx.Err() != nil:
		// The client or the server has ended the connection on purpose.
	case errors.Is(err, errLogin), errors.As(err, new(tlsError)) && errors.Is(err, os.ErrDeadlineExceeded):
		c.server.counters.authTimeouts.Add(1)
		c.limited("login", journal.Warn, "Closing client %s: %v", c.peer, errLogin)
	case errors.As(err, new(tlsError)):
		c.server.counters.tlsFailed.Add(1)
		c.limited("tls", journal.Warn, "Closing client %s: TLS failed: %v", c.peer, err)
	case errors.As(err, new(stalledError)), err == errSlow:
		c.server.counters.stalled.Add(1)
		c.limited("stalled", journal.Warn, "Closing client %s: %v", c.peer, err)
	case errors.Is(err, control.ErrRevoked):
		c.limited("revoked", journal.Warn, "Closing client %s: %v", c.peer, err)
	case errors.Is(err, errNoMemory):
		c.server.counters.overloaded.Add(1)
		c.server.cfg.Log.PrintfLimited("rpc memory", journal.Warn, component, "Closing client %s: %v", c.peer, errNoMemory)
	case errors.Is(err, ErrTooLarge):
		c.server.counters.tooLarge.Add(1)
		c.limited("large", journal.Warn, "Closing client %s: request refused: %v", c.peer, err)
	case errors.As(err, &network):
		c.limited("lost", journal.Debug, "Lost client %s: %v", c.peer, err)
	case errors.As(err, &header):
		c.server.counters.bad.Add(1)
		c.limited("header", journal.Err, "failed to decode request header: %v (client %s)", err, c.peer)
	default:
		c.server.counters.bad.Add(1)
		c.limited("request", journal.Err, "Failed to evaluate request: %v (client %s)", err, c.peer)
	}
}

func (c *conn) printf(level journal.Level, format string, args ...any) {
	c.server.cfg.Log.Printf(level, component, format, args...)
}

// limited logs a line that clients can cause, at most once in 10 s for each client, or for each
// origin before authentication.
func (c *conn) limited(key string, level journal.Level, format string, args ...any) {
	subject := c.peer
	if c.unauthenticated.Load() {
		subject = c.origin
	}
	c.server.cfg.Log.PrintfLimitedFor(subject, "rpc "+key, level, component, format, args...)
}

// closeWrite closes the sending half, if the connection supports it.
func closeWrite(nc net.Conn) {
	if half, ok := nc.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
}

// acceptedLinesMax limits the lines about accepted clients in 10 s.
const acceptedLinesMax = 16

func (s *Server) logAccepted(nc net.Conn) {
	s.cfg.Log.PrintfLimitedN(acceptedLinesMax, "rpc accepted", journal.Info, component, "Accepted client: %s", nc.RemoteAddr())
}
