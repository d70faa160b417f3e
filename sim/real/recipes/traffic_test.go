//go:build real

package recipes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"serf/sim/real/process"
)

const (
	// requestInterval is the time between two requests of a client. Requests take most of the
	// processor time of these tests.
	requestInterval = 50 * time.Millisecond
	// sampleInterval replaces requestInterval while the test waits for a sample of responses.
	sampleInterval = 10 * time.Millisecond
	// sampleResponses is how many responses in a row show which servers a load balancer uses.
	sampleResponses = 30
	// caddyResetsMax is how many of a client's connections Caddy may reset. Each reload replaces
	// Caddy's listening socket. Even with tcp_migrate_req, Linux resets a connection if one core
	// completes the handshake while another closes the old socket. This happens without serf too,
	// and is very unlikely to hit a client twice.
	caddyResetsMax = 1
)

// traffic is a client that sends requests to a load balancer until it is stopped or the test ends.
type traffic struct {
	site *site
	stop func()       // ends the requests
	tick *time.Ticker // starts each request

	mu        sync.Mutex
	responses []string // "web1 v1.2.2", or an error
	failures  []string
	// resetsAllowed is how many more resets count as neither a response nor a failure.
	resetsAllowed int
}

// startTraffic returns when the load balancer on h uses exactly the given servers. From then on,
// a request that fails also fails the test, except as caddyResetsMax allows.
func (s *site) startTraffic(h *host, servers string) *traffic {
	s.Helper()
	return s.startTrafficTo(h, "80", servers)
}

func (s *site) startTrafficTo(h *host, port, servers string) *traffic {
	s.Helper()
	// Until then, a request to a server that has vanished must not hold up the next ones.
	early := s.sendRequests(h, port, time.Second)
	early.awaitServers(servers)
	early.stop()
	tr := s.sendRequests(h, port, process.Timeout)
	s.Cleanup(tr.report)
	return tr
}

// dial connects to a host of the site.
func (s *site) dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = s.network.Switch.Do(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

func (s *site) sendRequests(h *host, port string, timeout time.Duration) *traffic {
	url := "http://" + net.JoinHostPort(h.Host.Addr, port)
	// On a connection that it has used before, the client would repeat a failed request.
	client := &http.Client{Transport: &http.Transport{DialContext: s.dial, DisableKeepAlives: true}, Timeout: timeout}
	ctx, cancel := context.WithCancel(s.Context())
	var wg sync.WaitGroup
	tr := &traffic{site: s, stop: func() { cancel(); wg.Wait() }, tick: time.NewTicker(requestInterval)}
	if h.runsCaddy {
		tr.resetsAllowed = caddyResetsMax
	}
	wg.Go(func() {
		for ; ctx.Err() == nil; <-tr.tick.C {
			tr.record(bodyOf(client.Get(url)))
		}
	})
	s.Cleanup(tr.stop)
	return tr
}

func (tr *traffic) record(body string, err error) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.resetsAllowed > 0 && errors.Is(err, syscall.ECONNRESET) {
		tr.resetsAllowed--
		tr.site.Logf("allowed a reset: %v", err)
		return
	}
	if err != nil {
		body = err.Error()
		tr.failures = append(tr.failures, time.Now().Format("15:04:05.000 ")+body)
	}
	tr.responses = append(tr.responses, body)
}

func (tr *traffic) report() {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.site.Logf("%d requests, %d failed", len(tr.responses), len(tr.failures))
	if len(tr.failures) > 0 {
		tr.site.Errorf("requests have failed: %q", tr.failures[:min(len(tr.failures), 10)])
	}
}

// received returns all responses so far.
func (tr *traffic) received() []string {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return slices.Clone(tr.responses)
}

// awaitServers waits until new responses come from exactly the given servers, such as "web1 web3".
// It returns how long that took, including the sample.
func (tr *traffic) awaitServers(want string) time.Duration {
	tr.site.Helper()
	start := time.Now()
	tr.await("responses from "+want, func(servers []string) bool { return strings.Join(servers, " ") == want })
	return time.Since(start)
}

// await waits until the sorted servers of a new sample of responses meet a condition.
func (tr *traffic) await(what string, isRight func(servers []string) bool) {
	tr.site.Helper()
	tr.tick.Reset(sampleInterval)
	defer tr.tick.Reset(requestInterval)
	old := len(tr.received())
	process.Eventually(tr.site, what, func() error {
		responses, servers := tr.received()[old:], make(map[string]bool)
		for _, r := range responses[max(len(responses)-sampleResponses, 0):] {
			name, _, _ := strings.Cut(r, " v")
			servers[name] = true
		}
		if got := slices.Sorted(maps.Keys(servers)); !isRight(got) || len(responses) < sampleResponses {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
}
