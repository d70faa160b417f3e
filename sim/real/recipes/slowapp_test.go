//go:build real

package recipes

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// slowApp is an application whose pages only sleep. Its health path waits in the same queue.
type slowApp struct {
	host   *host
	server *http.Server

	delay    atomic.Int64 // of each response, in nanoseconds, before it gets a worker
	pageTime atomic.Int64 // for which a page occupies its worker, in nanoseconds

	mu     sync.Mutex
	freeAt [slowAppWorkers]time.Time // of each worker, the earliest first
}

// slowAppWorkers is the number of pages on which a slowApp works concurrently.
const slowAppWorkers = 2

func (a *slowApp) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case <-time.After(time.Duration(a.delay.Load())):
	case <-r.Context().Done():
		return
	}
	work := time.Duration(a.pageTime.Load())
	if r.URL.Path == "/healthz" {
		work = 0
	}
	time.Sleep(time.Until(a.enqueue(work)))
	fmt.Fprint(w, a.host.Node)
}

// enqueue returns the time at which a request is done. It is computed, so that a busy machine does
// not lower the application's capacity.
func (a *slowApp) enqueue(work time.Duration) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	done := time.Now().Add(max(0, time.Until(a.freeAt[0])) + work)
	a.freeAt[0] = done
	slices.SortFunc(a.freeAt[:], time.Time.Compare)
	return done
}

// slowSite has servers with a slowApp, and load balancers.
type slowSite struct {
	*site
	webs      []*host
	apps      []*slowApp
	balancers []*balancer
}

// startSlowSite returns when a load balancer for each recipe uses n servers.
func startSlowSite(t *testing.T, n int, recipes ...string) *slowSite {
	t.Helper()
	w := &slowSite{site: &site{T: t, blocks: readPages(t), network: process.NewNetwork(t)}}
	for i := range n {
		h := w.newHost(fmt.Sprintf("web%d", i+1))
		w.install(announceRecipe, h)
		app := &slowApp{host: h}
		app.server = &http.Server{Handler: app}
		var listener net.Listener
		testutil.Require(t, h.Host.Do(func() (err error) {
			listener, err = net.Listen("tcp4", ":80")
			return err
		}))
		go func() { _ = app.server.Serve(listener) }()
		t.Cleanup(func() { app.server.Close() })
		w.webs, w.apps = append(w.webs, h), append(w.apps, app)
	}
	for i, recipe := range recipes {
		w.balancers = append(w.balancers, w.newBalancer(fmt.Sprintf("lb%d", i+1), recipe))
	}
	w.start(w.webs)
	for _, lb := range w.balancers {
		lb.enable()
		lb.awaitList(w.webs...)
		lb.await("curl -sS 127.0.0.1", `^web\d$`)
	}
	return w
}

// advice returns the code in a sentence of a page that matches a pattern.
func (s *site) advice(page, pattern string) string {
	s.Helper()
	text, err := os.ReadFile("../../../docs/" + page)
	testutil.Require(s, err)
	m := regexp.MustCompile("`(" + pattern + ")`").FindSubmatch(text)
	if m == nil {
		s.Fatalf("%s has no code that matches %s", page, pattern)
	}
	return string(m[1])
}

// edit changes a file of the load balancer, and waits until its program has loaded the result.
func (b *balancer) edit(change block) {
	b.t.Helper()
	reloads := func() int { return strings.Count(b.read(b.logPath()), "render: reloaded") }
	before := reloads()
	change.applyTo(b.host)
	if !strings.HasSuffix(change.path, ".tmpl") {
		b.sh("systemctl restart " + b.program)
		return
	}
	b.sh("systemctl reload " + b.unit)
	testutil.Eventually(b.t, b.Node+" reloads", func() bool { return reloads() > before })
}

// get sends one request to a load balancer, and returns the name of the server that has responded.
func (s *site) get(lb *balancer) (string, error) {
	client := &http.Client{Transport: &http.Transport{DialContext: s.dial, DisableKeepAlives: true}, Timeout: process.Timeout}
	return bodyOf(client.Get("http://" + lb.Host.Addr))
}
