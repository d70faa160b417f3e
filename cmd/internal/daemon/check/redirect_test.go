package check

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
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
		case "www.example.com/a/relative":
			w.Header().Set("Location", "relative/")
			w.WriteHeader(http.StatusFound)
		case "www.example.com/a/relative/":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "www.example.com/missing":
			w.WriteHeader(http.StatusNotFound)
		case "www.example.com/crash":
			panic(http.ErrAbortHandler)
		case "www.example.com/up", "www.example.com/slash/?a=b":
		default:
			t.Errorf("got a request for %s%s", r.Host, r.URL)
		}
	})
	const via = "redirect to https://www.example.com"
	for path, want := range map[string]string{
		"/up":         "",
		"/slash?a=b":  "",
		"/private":    "redirect to /login",
		"/broken":     "untested: status 500 after a " + via,
		"/a/relative": "status 503 after a " + via,
		"/missing":    "untested: status 404 after a " + via,
		"/crash":      "untested: no HTTP response: ",
		"/proxy":      via + "/proxy",
		"/loop":       via + "/loop",
	} {
		wantReason(t, path, Check{path: path}.reason(t.Context(), addr), want)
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
		result := Check{path: path}.reason(t.Context(), netip.MustParseAddrPort(server.Listener.Addr().String()))
		wantReason(t, path, result, "redirect to ")
	}
	testutil.Want(t, "requests", requests.Load(), 0)
}

func TestHungPageAfterARedirectIsAFault(t *testing.T) {
	addr := redirecting(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	r := Check{path: "/"}.AttemptAt(t.Context(), addr, testutil.HangTimeout, 50*time.Millisecond)
	if kind := r.Strict().Kind; kind != attempt.Slow && kind != attempt.Unreachable {
		// A busy machine may not even connect in time.
		t.Errorf("got %+v", r)
	}
}

// rejected makes the fixture pass with a redirect, behind which the page has this error.
type rejected struct{ error }

func TestRejectionAfterARedirectCountsOnceThePathHasWorked(t *testing.T) {
	missing := func(context.Context) error { return rejected{badStatus(404)} }
	withFixture(t, missing, func(f *fixture) {
		f.attempt(missing, missing, missing)
		f.want("up", "port_http=80")
		testutil.Want(t, "the redirect for doctor", f.monitor.Redirects()["http"], "https://a/up")
		f.attempt(pass)
		testutil.Want(t, "redirects", len(f.monitor.Redirects()), 0)
		f.attempt(missing, missing, missing)
		f.want("down: status 404", "down_http=80")
	})
}

func TestPageThatLeadsToALoginHasWorked(t *testing.T) {
	addr := redirecting(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/login", http.StatusFound) })
	testutil.Want(t, "behind a redirect", Check{path: "/"}.attempt(t.Context(), addr).HasWorked(), true)
	testutil.Want(t, "a loop", Check{path: "/proxy"}.attempt(t.Context(), addr).HasWorked(), false)
}

func TestStatus500AfterARedirectOnlyStopsAReleaseUntilThePathHasWorked(t *testing.T) {
	broken := func(context.Context) error { return rejected{badStatus(500)} }
	withFixture(t, broken, func(f *fixture) {
		f.attempt(broken, broken, broken)
		f.want("up", "port_http=80")
		testutil.Want(t, "the problem for a release", f.monitor.Statuses()[0].Reason, "status 500")
		f.attempt(pass, broken, broken, broken)
		f.want("down: status 500", "down_http=80")
	})
}
