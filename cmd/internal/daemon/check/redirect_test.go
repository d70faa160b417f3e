package check

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/testutil"
)

// redirecting starts a server that redirects to HTTPS as a framework does, and passes the other
// requests to app. The path /proxy always redirects, as a proxy does that ignores the header.
func redirecting(t *testing.T, app http.HandlerFunc) netip.AddrPort {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Forwarded-Proto") != "https" || r.URL.Path == "/proxy" {
			http.Redirect(w, r, "https://www.example.com"+r.URL.RequestURI(), http.StatusMovedPermanently)
			return
		}
		app(w, r)
	}))
	t.Cleanup(server.Close)
	return netip.MustParseAddrPort(server.Listener.Addr().String())
}

func TestOnlyARedirectToTheSamePageIsFollowed(t *testing.T) {
	addr := redirecting(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.Host + r.URL.RequestURI() {
		case "www.example.com/slash?a=b":
			http.Redirect(w, r, "/slash/", http.StatusFound)
		case "www.example.com/private":
			http.Redirect(w, r, "/login?next=secret", http.StatusFound)
		case "www.example.com/loop":
			http.Redirect(w, r, "/loop/", http.StatusFound)
		case "www.example.com/loop/":
			http.Redirect(w, r, "/loop", http.StatusFound)
		case "www.example.com/broken":
			w.WriteHeader(http.StatusInternalServerError)
		case "www.example.com/crash":
			panic(http.ErrAbortHandler)
		case "www.example.com/up", "www.example.com/slash/?a=b":
		default:
			t.Errorf("got a request for %s%s", r.Host, r.URL)
		}
	})
	const via = "redirect to https://www.example.com"
	for path, want := range map[string]string{
		"/up":        "<nil> after a " + via + "/up",
		"/slash?a=b": "<nil> after a " + via + "/slash",
		"/private":   "redirect to /login after a " + via,
		"/broken":    "status 500 after a " + via,
		"/crash":     "no HTTP response: ",
		"/proxy":     via + "/proxy",
		"/loop":      via + "/loop",
	} {
		wantReason(t, path, Check{path: path}.attempt(t.Context(), addr), want)
	}
}

func TestRedirectToAnotherPageOrPortCausesNoRequestThere(t *testing.T) {
	var requests atomic.Int64
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	defer other.Close()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/port":
			http.Redirect(w, r, other.URL+"/port", http.StatusFound)
		case "/page":
			http.Redirect(w, r, "/login", http.StatusFound)
		default:
			requests.Add(1)
		}
	}))
	defer server.Close()
	for _, path := range []string{"/port", "/page"} {
		result := Check{path: path}.attempt(t.Context(), netip.MustParseAddrPort(server.Listener.Addr().String()))
		wantReason(t, path, result, "redirect to ")
	}
	testutil.Want(t, "requests", requests.Load(), 0)
}

// lateDeadline reports a deadline, but never ends, so only a derived context can time out.
type lateDeadline struct{ context.Context }

func (lateDeadline) Deadline() (time.Time, bool) { return time.Now().Add(50 * time.Millisecond), true }

func TestHungPageAfterARedirectEndsBeforeTheAttempt(t *testing.T) {
	addr := redirecting(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	result := Check{path: "/"}.follow(lateDeadline{t.Context()}, []netip.Addr{addr.Addr()}, addr, "https://www.example.com/")
	wantReason(t, "a hung page", result, "no response in time after a redirect")
}

func TestFailureAfterARedirectCountsOnceThePathHasWorked(t *testing.T) {
	after := func(result error) func(context.Context) error {
		return func(context.Context) error { return followed{"https://a/up", result} }
	}
	broken := after(badStatus(500))
	for name, works := range map[string]func(context.Context) error{
		"directly": pass, "after the redirect": after(nil), "with a login": after(redirect("/login")),
	} {
		withFixture(t, broken, func(f *fixture) {
			f.attempt(broken, broken, broken)
			f.want("up", "port_http=80")
			testutil.Want(t, "the redirect for doctor", f.monitor.Redirects()["http"], "https://a/up")
			f.attempt(works)
			testutil.Want(t, "a redirect is reported "+name, len(f.monitor.Redirects()) > 0, strings.Contains(name, "login"))
			f.attempt(broken, broken, broken)
			f.want("down: status 500 after a redirect to https://a/up", "down_http=80")
		})
	}
}

func TestServerErrorAfterARedirectCountsAgainstAReleaseFromTheStart(t *testing.T) {
	for status, counts := range map[badStatus]bool{400: false, 403: false, 500: true, 503: true} {
		broken := func(context.Context) error { return followed{"https://a/up", status} }
		withFixture(t, broken, func(f *fixture) {
			f.attempt(broken, broken, broken)
			f.want("up", "port_http=80")
			testutil.Want(t, "an exit after "+status.Error(), !f.monitor.Statuses()[0].ExitedAt.IsZero(), counts)
		})
	}
}
