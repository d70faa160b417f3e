package render

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"serf/agent/rpc"
	"serf/cmd/internal/render/serverlist"
	"serf/sim/testutil"
)

func failsFor(name, rest string) rpc.RenderedList {
	const format = `-check fails for the announced server %s of "http", which would be removed if an agent failed: status 503%s`
	return rpc.RenderedList{CheckFailure: fmt.Sprintf(format, name, rest)}
}

func TestEachServerThatFailsTheCheckIsReported(t *testing.T) {
	s, awaitList := newListedSite(t)
	s.start()
	awaitList("http", rpc.RenderedList{})
	s.c.isSick.Store(true)
	awaitList("http", failsFor("c", ""))
	s.b.isSick.Store(true)
	awaitList("http", failsFor("b", "; it also fails for c")) // a status proves that b and c are reached
	wantFile(t, s.options.Out, "a b c ")
	s.b.isSick.Store(false)
	awaitList("http", failsFor("c", ""))
	s.c.isDown.Store(true)
	awaitList("http", rpc.RenderedList{})
	s.wantLog("this earlier problem is resolved: -check", 0)

	s.c.isDown.Store(false)
	awaitList("http", failsFor("c", ""))
	s.c.isSick.Store(false)
	awaitList("http", rpc.RenderedList{})
	s.awaitLog("this earlier problem is resolved: -check")
}

// closedAddr returns a local address that refuses connections.
func closedAddr() string {
	gone := httptest.NewServer(nil)
	gone.Close()
	return gone.Listener.Addr().String()
}

func TestOnlyAClosedPortMakesAServerUnreached(t *testing.T) {
	private := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer private.Close()
	open, closed := private.Listener.Addr().String(), closedAddr()
	for name, c := range map[string]struct {
		check, addr string
		isUnreached bool
	}{
		"closed port":         {"/healthz", closed, true},
		"both ports closed":   {"http://" + closedAddr() + "/healthz", closed, true},
		"private health path": {"/healthz", open, false},
		"private health port": {"http://" + closed + "/healthz", open, false},
		"wrong scheme":        {"https://" + open + "/healthz", open, false},
	} {
		checks, err := parseChecks([]string{"http=" + c.check})
		testutil.Require(t, err)
		failure := newChecker(checks, fastTiming).attempt(t.Context(), target{service: "http", member: "a", addr: netip.MustParseAddrPort(c.addr)})
		if failure.HasPassed() || failure.IsUnreached() != c.isUnreached {
			t.Errorf("%s: got %#v, want a failure with IsUnreached: %v", name, failure, c.isUnreached)
		}
	}
}

func TestOnlyReachedServerIsReported(t *testing.T) {
	s, awaitList := newListedSite(t)
	closed := closedAddr()
	_, s.b.port, _ = strings.Cut(closed, ":")
	s.c.isDown.Store(true)
	s.start()
	failure := strings.Replace(failsFor("b", "").CheckFailure, "status 503", closed+": connection refused", 1)
	awaitList("http", rpc.RenderedList{OnlyReached: "a", CheckFailure: failure})
	s.c.isDown.Store(false)
	awaitList("http", rpc.RenderedList{CheckFailure: failure})
}

func TestPassesOfOtherServersDoNotClearAWrongCheck(t *testing.T) {
	s := newSite(t)
	s.b.isSick.Store(true)
	s.start()
	s.awaitStatus("-check fails for the announced server b")
	s.score.Store(1)
	before := s.a.requests.Load()
	testutil.Eventually(t, "a passes many checks", func() bool { return s.a.requests.Load() > before+10 })
	s.wantLog("may be cut off", 0)
	wantFile(t, s.options.Out, "a b c ")
}

func TestOnlyHTTPChecksAreTestedOnAllServers(t *testing.T) {
	c, err := parseChecks([]string{"db=tcp", "path=/", "url=https://example.com/", "off=none"})
	testutil.Require(t, err)
	for name, s := range newSamplers(c, fastTiming) {
		testutil.Want(t, name+" is tested on its first server only", s.FirstOnly, name == "db")
	}
}

func TestWarningNamesOnlySomeOfManyServers(t *testing.T) {
	var failures []serverlist.SampleFailure
	for _, name := range "abcdefg" {
		failures = append(failures, serverlist.SampleFailure{Name: string(name), Err: errors.New("status 503")})
	}
	testutil.Want(t, "warning", checkFailure("http", failures).Error(), failsFor("a", "; it also fails for b, c, d, e and 2 more").CheckFailure)
}
