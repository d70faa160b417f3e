//go:build real

package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestFirefoxShowsAFailureAndALostAgent(t *testing.T) {
	f, ln := newFake(cluster(5)...), listen(t, reservedHost)
	first := serveListener(t, f, ln)
	page := startFirefox(t).openWindow("http://" + ln.Addr().String())
	page.waitForHeading("All 5 members are alive.")
	page.waitFor(titleAndIcon, "✓ serf ✓")

	f.set(cluster(10)...)
	page.waitForHeading("1 of 10 members has failed: host0008")
	page.waitFor(titleAndIcon, "✕ 1 failed · serf ✕")

	_ = first.Close()
	page.waitForHeading("No connection to this agent since ")
	page.waitFor(titleAndIcon, "✕ serf ✕")

	serveListener(t, newFake(cluster(4)...), listen(t, ln.Addr().String()))
	page.waitForHeading("All 4 members are alive.")
	page.waitFor(titleAndIcon, "✓ serf ✓")
}

// Firefox's cache holds back a request while another response for the same URL is open.
func TestFirefoxUpdatesTwoWindows(t *testing.T) {
	f, ln := newFake(cluster(5)...), listen(t, "127.0.0.1:0")
	s := serveListener(t, f, ln, withHandlers(failingHandler), withHandlerConcern)
	browser, address := startFirefox(t), "http://"+ln.Addr().String()
	var windows []firefoxPage
	for range 2 {
		window := browser.openWindow(address)
		window.waitForHeading(handlerHeading)
		windows = append(windows, window)
	}
	testutil.Eventually(t, "a stream for each window", func() bool { return len(s.streams.taken) == 2 })
	f.set(cluster(10)...)
	for _, window := range windows {
		window.waitForHeading("1 of 10 members has failed: host0008")
		testutil.Want(t, "the window", window.evaluate("document.visibilityState"), "visible")
	}
}

var failingHandler = HandlerStatus{Filters: "user", Runs: 1, Failed: 1, FailedInRow: 1, LastError: "exit status 1"}

// A browser opens only six connections to a host. These tabs are really hidden, and use real time.
func TestSevenHiddenTabsDoNotBlockAnEighth(t *testing.T) {
	f, ln := newFake(cluster(5)...), listen(t, "127.0.0.1:0")
	s := serveListener(t, f, ln)
	browser, address := startFirefox(t), "http://"+ln.Addr().String()
	var tabs []firefoxPage
	for range 7 {
		tab := browser.openHidden(address)
		tab.waitForHeading("All 5 members are alive.")
		tab.waitFor(titleAndIcon, "– serf –")
		testutil.Eventually(t, "no stream is open", func() bool { return len(s.streams.taken) == 0 })
		tabs = append(tabs, tab)
	}
	eighth := browser.openWindow(address)
	eighth.waitFor(titleAndIcon, "✓ serf ✓")
	f.set(cluster(10)...)
	for _, page := range append(tabs, eighth) {
		page.waitFor(titleAndIcon, "✕ 1 failed · serf ✕")
	}
}

// A member starts and lists the others at the same virtual time. Browsers sort such a tie
// differently unless the page decides it. The simulator's page is tested here, where Firefox is.
func TestFirefoxBeginsATraceWithAliveMembers(t *testing.T) {
	template, err := os.ReadFile("../../sim/experiment/trace_page.html")
	testutil.Require(t, err)
	const trace = `{"setting": "", "command": "", "end": 20, "names": ["a", "b"],
		"states": ["alive", "failed"], "causes": ["join", "timeout"],
		"changes": [[0, 0, 1, 0, 0, -1], [15, 0, 1, 1, 1, -1]],
		"events": [[0, "start", [0, 1], ""], [10, "crash", [1], ""]]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		fmt.Fprint(w, strings.Replace(string(template), "TRACE", trace, 1))
	}))
	t.Cleanup(server.Close)
	states := startFirefox(t).openWindow(server.URL).evaluate(
		"[...document.querySelectorAll('.row:not(.truth) i')].map((e) => e.className)")
	testutil.Want(t, "the states of b in the table of a", states, "state-alive,state-failed")
}
