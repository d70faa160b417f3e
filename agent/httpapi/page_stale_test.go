//go:build real

package httpapi

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"serf/agent"
	"serf/sim/testutil"
)

// titleAndIcon returns the title of the page, followed by the symbol in its icon.
const titleAndIcon = `document.title + ' ' + decodeURIComponent(document.querySelector('#icon').href).match(/>(.)<\/text/)?.[1]`

// hasGreen reports whether any visible element has the colour of "ok".
const hasGreen = `[...document.querySelectorAll('.ok')].some((e) => e.checkVisibility() &&
	[null, '::first-letter'].some((part) => ['rgb(26, 127, 55)', 'rgb(74, 194, 107)'].includes(getComputedStyle(e, part).color)))`

// waitForTitle waits until titleAndIcon returns want.
func waitForTitle(ctx context.Context, t *testing.T, want string) {
	t.Helper()
	waitFor(ctx, t, "the title and icon "+want, titleAndIcon+" === '"+want+"'")
}

// visit opens url in a new tab. Unlike openPage, it tolerates requests that fail.
func visit(t *testing.T, url string) context.Context {
	t.Helper()
	ctx := newTab(t)
	testutil.Require(t, chromedp.Do(ctx, chromedp.Navigate(url)))
	return ctx
}

func TestPageShowsNothingGreenWithoutAConnection(t *testing.T) {
	members, ln := withTags("port_http=80", "port_http=80"), listen(t, reservedHost)
	first := serveListener(t, newFake(members...), ln)
	ctx := visit(t, "http://"+ln.Addr().String()+"/#member=host0002")
	const isCurrent = hasGreen + ` && document.querySelector('#agent').textContent.includes('Healthgood') &&
		!document.querySelector('#member').innerText.includes('No connection')`
	waitFor(ctx, t, "the current state", isCurrent)

	_ = first.Close()
	waitForHeading(ctx, t, "No connection to this agent since ")
	testutil.Want(t, "something is green", evaluate[bool](ctx, t, hasGreen), false)
	testutil.Want(t, "the agent's details have its old state",
		evaluate[bool](ctx, t, "/Health|View|Running/.test(document.querySelector('#agent').textContent)"), false)
	waitForText(ctx, t, "#member[open]", "No connection to this agent since ")
	shoot(ctx, t, "disconnected-member")
	checkReadable(ctx, t)

	serveListener(t, newFake(members...), listen(t, ln.Addr().String()))
	waitFor(ctx, t, "the current state", isCurrent)
}

// On a phone, the dialog covers the verdict.
func TestDialogRepeatsDoubtsAboutTheAgent(t *testing.T) {
	hung := newFake(cluster(5)...)
	hung.hung = true
	ctx := openPage(t, serve(t, hung), 375, 700)
	evaluate[any](ctx, t, "location.hash = 'member=host0002'")
	waitForText(ctx, t, "#member[open]", "This agent is not responding to other members.")
	testutil.Want(t, "something is green", evaluate[bool](ctx, t, hasGreen), false)

	isolated := newRatedFake(agent.ViewIsolated, cluster(10)...)
	ctx = visit(t, serve(t, isolated.fakeAgent, isolated.use)+"/#member=host0008")
	waitForText(ctx, t, "#member[open]", "This agent has lost contact with its cluster.")
}

// Without the status in the stream, the page cannot know of a hung agent.
func TestPageHasNoCheckMarkWithoutAStream(t *testing.T) {
	address := serve(t, newFake(cluster(5)...), withHandlers(failingHandler))
	for name, stream := range map[string]http.HandlerFunc{
		"rejected": http.NotFound,
		"buffered": func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := visit(t, startProxy(t, address, func(w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path != "/v1/stream" {
					return false
				}
				stream(w, r)
				return true
			}))
			waitForHeading(ctx, t, "All 5 members are alive.")
			testutil.Want(t, "the title and icon", evaluate[string](ctx, t, titleAndIcon), "– serf –")
		})
	}
}

// A proxy may send its login or maintenance page with the status 200.
func TestHiddenPageDoesNotTakeHTMLForAStream(t *testing.T) {
	var replaced atomic.Bool
	ctx := visit(t, startProxy(t, serve(t, newFake(cluster(5)...)), func(w http.ResponseWriter, _ *http.Request) bool {
		if !replaced.Load() {
			return false
		}
		_, _ = io.WriteString(w, "<html>Please log in</html>")
		return true
	}))
	waitForTitle(ctx, t, "✓ serf ✓")
	hide(ctx, t)
	replaced.Store(true)
	waitForHeading(ctx, t, "No connection to this agent since ")
	replaced.Store(false)
	waitForTitle(ctx, t, "– serf –")
}

func TestPageHasNoCheckMarkAfterMissedEvents(t *testing.T) {
	f := newFake(cluster(5)...)
	var broken atomic.Bool
	ctx := visit(t, startProxy(t, serve(t, f), rejecting(func(path string) bool {
		return path == "/v1/members" && broken.Load()
	})))
	waitForTitle(ctx, t, "✓ serf ✓")
	broken.Store(true)
	f.loseEvents(cluster(4)...)
	waitForText(ctx, t, "#seen", "The member list may be out of date.")
	testutil.Want(t, "the title and icon", evaluate[string](ctx, t, titleAndIcon), "– serf –")
	testutil.Want(t, "something is green", evaluate[bool](ctx, t, hasGreen), false)
	f.set(cluster(5)...)
	broken.Store(false)
	waitForTitle(ctx, t, "✓ serf ✓")
}

// After a login, the page still has the state from before its token was rejected.
func TestPageHasNoCheckMarkAfterARejectedToken(t *testing.T) {
	connection, cut := context.WithCancel(t.Context())
	defer cut()
	ctx := visit(t, startProxy(t, serve(t, newFake(cluster(5)...)), func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case connection.Err() == nil:
			*r = *r.WithContext(connection)
			return false
		case r.Header.Get("Authorization") == "":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/v1/stream":
			<-r.Context().Done()
		default:
			return false
		}
		return true
	}))
	waitForTitle(ctx, t, "✓ serf ✓")
	cut()
	waitForHeading(ctx, t, "This agent requires a token.")
	waitForTitle(ctx, t, "– serf –")
	testutil.Want(t, "something is green", evaluate[bool](ctx, t, hasGreen), false)
	testutil.Require(t, chromedp.Do(ctx, chromedp.SendKeys(chromedp.CSS("#token"), operatorToken+"\r")))
	waitForHeading(ctx, t, "All 5 members are alive.")
	testutil.Want(t, "the title and icon", evaluate[string](ctx, t, titleAndIcon), "– serf –")
}

// A browser can discard a hidden tab at any time, and keeps its title and icon.
func TestPageLosesItsCheckMarkWhenItIsHidden(t *testing.T) {
	ctx := visit(t, serve(t, newFake(cluster(5)...)))
	waitForTitle(ctx, t, "✓ serf ✓")
	const script = `Object.defineProperty(document, 'hidden', { value: %v, configurable: true });
		document.dispatchEvent(new Event('visibilitychange')); ` + titleAndIcon
	// No timer may run after this event, so the page must change immediately.
	testutil.Want(t, "the title and icon", evaluate[string](ctx, t, fmt.Sprintf(script, true)), "– serf –")
	evaluate[string](ctx, t, fmt.Sprintf(script, false))
	waitForTitle(ctx, t, "✓ serf ✓")
}
