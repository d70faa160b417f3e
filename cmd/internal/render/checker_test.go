package render

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/testutil"
)

// checkerFor returns a checker and the address of a server with this handler.
func checkerFor(t *testing.T, handler http.HandlerFunc) (*checker, netip.AddrPort) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	c, err := parseChecks([]string{"http=/"})
	testutil.Require(t, err)
	return newChecker(c, fastTiming), netip.MustParseAddrPort(server.Listener.Addr().String())
}

func TestConcurrentChecksAreLimited(t *testing.T) {
	var requests atomic.Int64
	release := make(chan struct{})
	c, addr := checkerFor(t, func(http.ResponseWriter, *http.Request) {
		requests.Add(1)
		select {
		case <-release:
		case <-t.Context().Done():
		}
	})
	var targets []target
	for i := range attemptsMax + 50 {
		targets = append(targets, target{service: "http", member: fmt.Sprint(i), addr: addr})
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.follow(ctx, targets)
	testutil.Eventually(t, "the limit is reached", func() bool { return requests.Load() >= attemptsMax })
	sleep(ctx, 5*moment) // further requests get a chance
	testutil.Want(t, "requests", requests.Load(), attemptsMax)
	close(release)
	for hang := time.After(testutil.HangTimeout); !c.isSettled(); {
		select {
		case outcome := <-c.outcomes:
			c.accept(outcome)
		case <-hang:
			t.Fatal("some servers have no result")
		}
	}
	c.follow(ctx, nil)
	c.group.Wait()
}

func TestHungServerFailsItsCheck(t *testing.T) {
	c, addr := checkerFor(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	c.timing.checkTimeout = moment
	wantError(t, c.attempt(t.Context(), target{service: "http", addr: addr}).Err, "no result after 10ms")
}

func TestRedirectPassesAsInTheAgent(t *testing.T) {
	c, addr := checkerFor(t, http.RedirectHandler("/login", http.StatusFound).ServeHTTP)
	testutil.Require(t, c.attempt(t.Context(), target{service: "http", addr: addr}).Err)
}
