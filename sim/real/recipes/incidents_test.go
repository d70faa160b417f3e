//go:build real

package recipes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
)

// starvedAfter is the number of requests in a row of which each working server must respond to one.
// With a random choice among three servers, such a row has a probability of 1 in 10^11.
const starvedAfter = 64

// busyShop is a shop with three servers, and with visitors at each load balancer.
type busyShop struct {
	*shopSite
	visitors []*visitors
	flags    string // of each release
}

// The shop goes through releases and faults while it has visitors. With -short, the test has fewer
// requests and shorter waits, and omits the rollback and the crash.
func testShop(s *site) {
	w := &busyShop{shopSite: s.startShop(3)}
	interval := 25 * time.Millisecond
	if testing.Short() {
		interval, w.flags = 50*time.Millisecond, "-healthy-for=2s -wait-healthy=30s "
	}
	w.change(httpsRecipe)
	w.releaseShop("-drain=1ms -healthy-for=0 v1", 0)
	for _, lb := range w.balancers {
		w.wantForgeriesIgnored(lb, "https", "443")
		w.visitors = append(w.visitors, s.startVisitors(lb, w.shopCertificate, interval))
	}
	web1, web2, web3 := w.webs[0], w.webs[1], w.webs[2]
	w.awaitVersion("v1", w.webs...)

	w.wantNoLossIn("dropped requests", w.webs, func() { w.awaitRequests(2 * dropEvery) })
	w.wantNoLossIn("good release", nil, func() { w.releaseShop(w.flags+"v2", 0, "Released v2 on 3 of 3") })
	w.awaitVersion("v2", w.webs...)
	w.wantNoLossIn("broken release", w.webs[1:], func() {
		w.releaseShop(w.flags+"broken", 2, `unhealthy +web1 .*status 500.*reverted to v2`, `skipped +web2`, `skipped +web3`)
	})
	w.awaitVersion("v2", w.webs...)

	if !testing.Short() {
		w.wantNoLossIn("rollback", nil, func() { w.releaseShop(w.flags+"v1", 0, "roll back from v2 to v1") })
		w.awaitVersion("v1", w.webs...)
		w.wantOthersToServe("crash", func() { web2.sh("kill -KILL -$(cat /run/shop.pid)") }, web1, web3)
		web2.sh("systemctl start shop")
		w.awaitVersion("v1", w.webs...)
	}
	w.wantOthersToServe("power loss", web3.destroy, web1, web2)
}

func (w *busyShop) releaseShop(arguments string, status int, patterns ...string) {
	w.Helper()
	w.runJob(strings.Replace(w.printed(deployRecipe, releaseJob), "v1.2.3", arguments, 1), status, patterns...)
}

// counts returns how many requests have begun at each load balancer.
func (w *busyShop) counts() (counts []int) {
	for _, v := range w.visitors {
		counts = append(counts, v.count())
	}
	return counts
}

// awaitRequests waits until n further requests have begun at each load balancer.
func (w *busyShop) awaitRequests(n int) {
	w.Helper()
	for i, first := range w.counts() {
		process.Eventually(w, "further requests", func() error {
			if got := w.visitors[i].count() - first; got < n {
				return fmt.Errorf("got %d, want %d", got, n)
			}
			return nil
		})
	}
}

// awaitVersion waits until each server has responded with the version through each load balancer.
func (w *busyShop) awaitVersion(version string, webs ...*host) {
	w.Helper()
	for i, first := range w.counts() {
		v := w.visitors[i]
		for _, h := range webs {
			process.Eventually(w, v.balancer.Node+": "+version+" from "+h.Node, func() error {
				visits := v.between(first, v.count())
				if !slices.ContainsFunc(visits, func(v visit) bool { return v.server == h.Node && v.version == version }) {
					return fmt.Errorf("got %s", summary(visits))
				}
				return nil
			})
		}
	}
}

// countsAfter lets no request begin while f runs, and returns the counts at its end.
func (w *busyShop) countsAfter(f func()) []int {
	for _, v := range w.visitors {
		v.pause.Lock()
		defer v.pause.Unlock()
	}
	f()
	return w.counts()
}

// since returns the requests that have begun at each load balancer after the given counts. It waits
// until these requests have ended.
func (w *busyShop) since(firsts []int) (all [][]visit) {
	w.Helper()
	for i, end := range w.counts() {
		process.Eventually(w, "the end of the requests", func() error {
			if slices.ContainsFunc(w.visitors[i].between(firsts[i], end), func(v visit) bool { return !v.isDone }) {
				return fmt.Errorf("%s has requests in progress", w.balancers[i].Node)
			}
			return nil
		})
		all = append(all, w.visitors[i].between(firsts[i], end))
	}
	return all
}

// wantNoLossIn checks that each load balancer loses at most one request in a thousand while f runs,
// and keeps using the working servers.
func (w *busyShop) wantNoLossIn(incident string, working []*host, f func()) {
	w.Helper()
	firsts := w.counts()
	f()
	for i, visits := range w.since(firsts) {
		what := incident + ", " + w.balancers[i].Node
		w.Logf("%s: %s", what, summary(visits))
		lost := countOf(visits, func(v visit) bool { return v.err != nil })
		if testing.Short() {
			// A reload closes the visitors' connections, and the busier the machine is, the more
			// requests cross that. Short runs share the machine with other tests.
			lost -= min(countOf(visits, visit.wasCutOff), len(visits)/20)
		}
		if lost > len(visits)/1000 {
			w.Errorf("%s: want at most one lost request in a thousand", what)
		}
		w.wantRequestsFor(working, what, visits)
	}
}

// wantOthersToServe checks the requests from the fault of a server until no list has that server.
func (w *busyShop) wantOthersToServe(incident string, fault func(), working ...*host) {
	w.Helper()
	// The first requests after the fault are those that would use open connections to the server.
	firsts := w.countsAfter(fault)
	w.awaitLists(working...)
	w.awaitRequests(starvedAfter)
	for i, visits := range w.since(firsts) {
		what := incident + ", " + w.balancers[i].Node
		w.Logf("%s: %s", what, summary(visits))
		if hung := countOf(visits, visit.hasHung); hung > 0 {
			w.Errorf("%s: %d requests hang that began after the fault", what, hung)
		}
		// Without further attempts, a third would be lost. Caddy 2.6.2 cannot repeat a POST, and
		// its reload fails the requests that are waiting for their next attempt.
		if lost := countOf(visits, func(v visit) bool { return v.hasErrorStatus() && v.page != orderPage }); lost > len(visits)/8 {
			w.Errorf("%s: %d GETs are lost, want them to reach another server", what, lost)
		}
		w.wantRequestsFor(working, what, visits)
	}
}

// wantRequestsFor checks that each server responds throughout the requests.
func (w *busyShop) wantRequestsFor(servers []*host, what string, visits []visit) {
	w.Helper()
	for _, h := range servers {
		gap, longest := 0, 0
		for _, v := range visits {
			gap++
			if v.server == h.Node {
				gap = 0
			}
			longest = max(longest, gap)
		}
		if longest >= starvedAfter {
			w.Errorf("%s: %s has responded to none of %d requests in a row", what, h.Node, longest)
		}
	}
}

func countOf(visits []visit, matches func(visit) bool) (n int) {
	for _, v := range visits {
		if matches(v) {
			n++
		}
	}
	return n
}

// errorDetails matches the URL and the addresses in an error.
var errorDetails = regexp.MustCompile(`^\w+ ".*?": | tcp \S+|; LastStreamID.*`)

// summary returns the number of lost requests, and how often each page has had each error.
func summary(visits []visit) string {
	lost, causes := 0, map[string]int{}
	for _, v := range visits {
		if v.err != nil {
			lost++
			causes[v.page+" "+errorDetails.ReplaceAllString(v.err.Error(), "")]++
		}
	}
	return fmt.Sprintf("%d of %d requests lost %v", lost, len(visits), causes)
}
