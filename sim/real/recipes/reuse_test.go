//go:build real

package recipes

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// costRequests is the number of requests over which processor time is measured.
const costRequests = 5000

// The test measures each load balancer with and without the line that closes its connections to the
// servers. Debian's nginx never keeps these connections.
func TestCostOfClosingConnections(t *testing.T) {
	if testing.Short() {
		t.Skip("a measurement, which \"make suite SUITE=shop\" runs")
	}
	for recipe, file := range map[string]string{
		haproxyRecipe: "/etc/haproxy/web.cfg", caddyRecipe: "/etc/caddy/Caddyfile", traefikRecipe: "/etc/traefik/traefik.toml",
	} {
		t.Run(recipe, func(t *testing.T) {
			if recipe == traefikRecipe {
				testutil.NeedPrograms(t, "traefik")
			}
			s := &site{T: t, blocks: readPages(t), network: process.NewNetwork(t)}
			webs, lb := s.newWebServers(1), s.newBalancer("lb", recipe)
			webs[0].write("/etc/nginx/sites-available/default", "server { listen 80; access_log off; return 200 $connection; }")
			webs[0].sh("service nginx restart")
			s.start(webs)
			lb.enable()
			closing, connections := s.measureRequests(lb)
			testutil.Want(t, "connections to the server", connections, costRequests)

			lb.sh("systemctl stop " + lb.unit + "; sed -i '/would hang/d' " + file + "; systemctl restart " + lb.program)
			keeping, connections := s.measureRequests(lb)
			if connections > costRequests/10 {
				t.Errorf("got %d connections without the line, want that the load balancer keeps them", connections)
			}
			t.Logf("processor time per request: %v with the line, %v without", closing, keeping)
		})
	}
}

// measureRequests sends requests on one connection. It returns the load balancer's processor time
// for each, and the number of different responses.
func (s *site) measureRequests(lb *balancer) (each time.Duration, different int) {
	s.Helper()
	used := func() time.Duration {
		ticks, err := strconv.Atoi(strings.TrimSpace(lb.sh(
			"pgrep -x " + lb.program + " | xargs -I PID cat /proc/PID/stat | awk '{n += $14 + $15} END {print n}'")))
		testutil.Require(s, err)
		return time.Duration(ticks) * 10 * time.Millisecond
	}
	lb.await("curl -sS 127.0.0.1", `^\d+$`)
	client := &http.Client{Transport: &http.Transport{DialContext: s.dial}, Timeout: process.Timeout}
	defer client.CloseIdleConnections()
	before, responses := used(), map[string]bool{}
	for range costRequests {
		body, err := bodyOf(client.Get("http://" + lb.Host.Addr))
		testutil.Require(s, err)
		responses[body] = true
	}
	return (used() - before) / costRequests, len(responses)
}
