package check

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
)

// If a firewall keeps the load balancer from the health port, the port for requests stands in for
// it. The check was not written for that port, which may need TLS, lack the page or only redirect.

// standInHandshakeMax limits a handshake with a port that may not speak TLS at all. Such a port can
// wait for the end of a line, and that wait must not look like a queue.
const standInHandshakeMax = 500 * time.Millisecond

// HasOwnPort reports whether c connects to another port than that of the server at addr.
func (c Check) HasOwnPort(addr netip.AddrPort) bool {
	return c.urlPort != 0 && c.urlPort != addr.Port()
}

// StandInAt is [Check.AttemptAt] with the port of addr in place of the check's own port. It fails
// only for a server error, a timeout or the lack of a connection.
func (c Check) StandInAt(ctx context.Context, addr netip.AddrPort, connectLimit, limit time.Duration) attempt.Result {
	c.urlPort = 0
	c.tls = false
	r := c.AttemptAt(ctx, addr, connectLimit, limit)
	if r.mayNeedTLS() {
		c.tls = true
		c.handshakeMax = standInHandshakeMax
		secure := c.AttemptAt(ctx, addr, connectLimit, limit)
		if !errors.Is(secure.Err, errNoHandshake) {
			r = secure
		}
	}
	result := r.Strict()
	status, _ := errors.AsType[badStatus](result.Err)
	isRejected := result.Kind == attempt.Failed && status < http.StatusInternalServerError
	if isRejected || result.HasPassed() {
		return attempt.Result{MaySkipQueue: !r.HasWorked()}
	}
	return result
}

// mayNeedTLS reports whether r is how a port with TLS responds to plain HTTP: with status 400, or
// without any status.
func (r Result) mayNeedTLS() bool {
	status, hasStatus := errors.AsType[badStatus](r.Err)
	return r.Kind == attempt.Failed && (!hasStatus || status == http.StatusBadRequest)
}
