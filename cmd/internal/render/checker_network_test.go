package render

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/daemon/check/attempt"
	"serf/sim/testutil"
)

var queuedAddr = netip.MustParseAddrPort("10.0.0.1:8000")

// queuedServer is a check.Network on virtual time. It drops the packets to any port except that of
// queuedAddr.
type queuedServer struct {
	check.Network
	connectTime time.Duration
	status      int
	redirects   bool // to HTTPS
}

func (q *queuedServer) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	if to != queuedAddr {
		<-ctx.Done()
	}
	if !sleep(ctx, q.connectTime) {
		return nil, &net.OpError{Op: "dial", Addr: net.TCPAddrFromAddrPort(to), Err: ctx.Err()}
	}
	client, server := net.Pipe()
	go func(status int) {
		defer server.Close()
		r, err := http.ReadRequest(bufio.NewReader(server))
		if err != nil {
			return
		}
		if q.redirects && r.Header.Get("X-Forwarded-Proto") == "" {
			status = http.StatusFound
		}
		fmt.Fprintf(server, "HTTP/1.1 %d X\r\nLocation: https://a/\r\nContent-Length: 0\r\n\r\n", status)
	}(q.status)
	return client, nil
}

func (q *queuedServer) checker(t *testing.T, how string) *checker {
	c, err := parseChecks([]string{"http=" + how})
	testutil.Require(t, err)
	*c["http"] = c["http"].On(q)
	return newChecker(c, defaultTiming)
}

func TestWaitForAConnectionDependsOnTheTarget(t *testing.T) {
	const healthPort, queue = "http://localhost:8081/", 5 * time.Second
	limit := defaultTiming.checkTimeout
	for name, c := range map[string]struct {
		check  string
		server queuedServer
		target target
		kind   attempt.Kind
		took   time.Duration
	}{
		"full listen queue": {"/", queuedServer{connectTime: queue, status: 200}, target{isTimed: true}, attempt.Passed, queue},
		"longer than busy":  {"/", queuedServer{connectTime: time.Hour}, target{isTimed: true}, attempt.Unreachable, attempt.BusyMax},
		"suspect member":    {"/", queuedServer{connectTime: queue}, target{isTimed: true, mayBeDead: true}, attempt.Unreachable, limit},
		"blocked port":      {healthPort, queuedServer{connectTime: queue, status: 404}, target{isTimed: true}, attempt.Passed, queue},
		"blocked and sick":  {healthPort, queuedServer{status: 500}, target{isTimed: true}, attempt.Failed, 0},
		"blocked, untimed":  {healthPort, queuedServer{status: 200}, target{}, attempt.Failed, limit},
	} {
		synctest.Test(t, func(t *testing.T) {
			checker := c.server.checker(t, c.check)
			c.target.service, c.target.addr = "http", queuedAddr
			checker.follow(t.Context(), []target{c.target})
			first := <-checker.outcomes
			checker.follow(t.Context(), nil)
			checker.group.Wait()
			testutil.Want(t, name+": kind", first.result.Kind, c.kind)
			testutil.Want(t, name+": time", first.took, c.took)
		})
	}
}

func TestStandInPassesWithoutProofOfAQueue(t *testing.T) {
	for name, c := range map[string]struct {
		server       queuedServer
		maySkipQueue bool
	}{
		"the page":              {queuedServer{status: 200}, false},
		"the page, redirected":  {queuedServer{status: 200, redirects: true}, false},
		"no such page":          {queuedServer{status: 404}, true},
		"only redirects":        {queuedServer{status: 302}, true},
		"status 400 and no TLS": {queuedServer{status: 400}, true},
		"not HTTP":              {queuedServer{status: 0}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			checker := c.server.checker(t, "http://localhost:8081/")
			r := checker.attempt(t.Context(), target{service: "http", addr: queuedAddr, isTimed: true, isBlocked: true})
			testutil.Want(t, name+": kind", r.Kind, attempt.Passed)
			testutil.Want(t, name+": may skip the queue", r.MaySkipQueue, c.maySkipQueue)
		})
	}
}

func TestErrorBehindARedirectCountsOnceThePageHasWorked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &queuedServer{redirects: true}
		checker := server.checker(t, "/")
		kindFor := func(status int, isTimed bool) attempt.Kind {
			server.status = status
			return checker.attempt(t.Context(), target{service: "http", addr: queuedAddr, isTimed: isTimed}).Kind
		}
		testutil.Want(t, "at first", kindFor(500, false), attempt.Passed)
		testutil.Want(t, "timed", kindFor(500, true), attempt.Failed)
		testutil.Want(t, "stopped application", kindFor(502, false), attempt.Failed)
		testutil.Want(t, "working page", kindFor(200, false), attempt.Passed)
		testutil.Want(t, "afterwards", kindFor(500, false), attempt.Failed)
		testutil.Want(t, "another site", kindFor(404, false), attempt.Failed)
	})
}
