//go:build real

package recipes

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// A client of Socket.IO begins with plain requests, and then changes to a WebSocket.
func testSocketIO(s *site) {
	const python = "/usr/bin/python3"
	if out, err := exec.Command(python, "-c", "import aiohttp, socketio").CombinedOutput(); err != nil {
		testutil.SkipIfHostLacks(s, fmt.Errorf("python3-aiohttp or python3-socketio is missing: %s", out))
	}
	w := &wholeSite{site: s, ci: s.newHost("visitor")}
	w.ci.copy("testdata/socketio/client.py", "/root/client.py")
	for i := range 3 {
		h := s.newHost(fmt.Sprintf("web%d", i+1))
		s.install(announceRecipe, h)
		h.copy("testdata/socketio/server.py", "/root/server.py")
		h.sh("setsid -f " + python + " server.py " + h.Node + " </dev/null >server.log 2>&1")
		w.webs = append(w.webs, h)
	}
	w.addOneBalancerOfEachKind()
	s.start(w.webs)
	awaitVisits := func(lb *balancer, arguments, pattern string) {
		s.Helper()
		process.Await(s, jobTimeout, time.Second, "clients of "+lb.program, func() error {
			r := w.ci.try(python+" client.py http://"+lb.Host.Addr+" "+arguments+" | sort -u", "")
			if !regexp.MustCompile(pattern).MatchString(r.Stdout) {
				return fmt.Errorf("got %q%s, want %q", r.Stdout, r.Stderr, pattern)
			}
			return nil
		})
	}
	for _, lb := range w.balancers {
		lb.enable()
		lb.awaitList(w.webs...)
		lb.await("curl -si 127.0.0.1/healthz", "200 OK")
	}
	awaitVisits(w.balancers[0], "10", "failed")

	for i, b := range s.blocks {
		s.blocks[i].used = b.used || b.heading == stickyRecipe // even if the site has no Traefik
		for _, lb := range w.balancers {
			if b.heading == stickyRecipe && strings.Contains(b.path, lb.program) {
				b.applyTo(lb.host)
				lb.sh("systemctl reload " + strings.Replace(lb.unit, "serf-render@caddy", "caddy", 1))
			}
		}
	}
	for _, lb := range w.balancers {
		awaitVisits(lb, "10", `^(web\d websocket\n)+$`)
	}

	// Behind a CDN, the visitors of one proxy still use all servers.
	nginx := w.balancers[0]
	s.printed(stickyRecipe, "  "+s.advice("web-application.md", "hash .*?;"))
	key := s.advice("web-application.md", `\$http_x_forwarded_for`)
	nginx.edit(block{path: "/etc/serf/render/nginx.tmpl", replaced: "hash ", text: "hash " + key + " consistent;\n"})
	awaitVisits(nginx, "20 proxied", "^web1 websocket\nweb2 websocket\nweb3 websocket\n$")
}
