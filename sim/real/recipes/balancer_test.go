//go:build real

package recipes

import (
	"regexp"
	"strings"
	"time"

	"serf/sim/real/process"
)

// Debian's serf follows a check without knowing of it.
func testAnnounce(s *site) {
	webs := s.newWebServers(1)
	old := s.newHostWith(process.Theirs, "old")
	old.write("/etc/serf/handler.json", `{"event_handlers": ["member-update=cut -f 4 | grep -o '[a-z]*_http' >>/root/updates"]}`)
	s.start(webs)
	down := s.printed(s.heading, "serf members")
	const updates = "cat /root/updates"
	old.await(updates, "^port_http\n$")
	old.expect(down, 0, `^\s*$`)

	webs[0].setHealthy(false)
	old.await(updates, "^port_http\ndown_http\n$")
	old.expect(down, 0, `^web1 .* alive .*down_http=80`)
	webs[0].AwaitLog(s, "Check 'http' is down: status 404")
	webs[0].expect("serf info", 0, "checks:\n\thttp = down: status 404\n")

	webs[0].Kill()
	webs[0].MustStart(s)
	webs[0].expect(down, 0, `^web1 .* alive .*down_http=80`)
	webs[0].setHealthy(true)
	old.await(updates, "^port_http\ndown_http\nport_http\n$")
}

// startHAProxy starts all agents, and HAProxy on a new host with requests for three web servers.
func (s *site) startHAProxy(webs []*host) (lb *host, tr *traffic) {
	s.Helper()
	lb = s.newHost("lb")
	s.install(haproxyRecipe, lb)
	s.start(webs)
	lb.sh(s.printed(haproxyRecipe, "service"))
	return lb, s.startTraffic(lb, "web1 web2 web3")
}

func testHAProxy(s *site) {
	const limit = 10 * time.Second
	webs := s.newWebServers(3)
	lb, tr := s.startHAProxy(webs)
	webs[1].setHealthy(false)
	dropped := tr.awaitServers("web1 web3")
	webs[1].setHealthy(true)
	returned := tr.awaitServers("web1 web2 web3")
	s.Logf("HAProxy has dropped the server after %v, and used it again after %v", dropped, returned)
	if max(dropped, returned) > limit {
		s.Errorf("want at most %v", limit)
	}
	lb.Kill()
	tr.awaitServers("web1 web2 web3")
}

func testDrain(s *site) {
	webs := s.newWebServers(3)
	webs[0].write("/etc/serf/http.json", `{"http_addr": "127.0.0.1"}`)
	const metrics = "curl -sS 127.0.0.1:7380/metrics | grep ^serf_check_up"
	lb, tr := s.startHAProxy(webs)
	webs[0].expect(metrics, 0, `^serf_check_up\{check="http"\} 1\n$`)

	webs[0].sh(s.printed(s.heading, "serf tags -set"))
	tr.awaitServers("web2 web3")
	webs[0].sh("service nginx stop")
	webs[0].Kill()
	webs[0].MustStart(s)
	webs[0].expect("serf info", 0, "http = drained: disk")
	webs[0].expect(metrics, 1)
	lb.await("serf members -name=web1", " alive +down_http=80,drain_http=disk,role=web\n")

	webs[0].sh(s.printed(s.heading, "serf tags -delete")) // too early
	lb.await("serf members -name=web1", " alive +down_http=80,role=web\n")
	webs[0].await(metrics, `^serf_check_up\{check="http"\} 0\n$`)
	webs[0].expect("curl -sS 127.0.0.1:7380/v1/tags", 0, `"port_http":"80"`)
	webs[0].sh("service nginx start")
	tr.awaitServers("web1 web2 web3")
}

// countUpstream prints the number of servers in the list of nginx.
const countUpstream = "grep -c server /etc/nginx/conf.d/upstream.conf"

func testUpstream(s *site) {
	webs, lb := s.newWebServers(2), s.newHost("lb")
	s.install(s.heading, lb)
	s.start(webs)
	lb.sh(s.printed(s.heading, "update-upstream"))
	tr := s.startTraffic(lb, "web1 web2")

	// The same list causes no reload. Tags that are not ports do not change it.
	const state = "stat -c '%i %y' /etc/nginx/conf.d/*; pgrep -P $(cat /run/nginx.pid) -f 'worker process$'"
	before := lb.sh(state)
	for _, port := range []string{"0", "99999", "80; include /etc/passwd"} {
		lb.sh("serf tags -set 'port_http=" + port + "'; update-upstream")
	}
	if after := lb.sh(state); after != before {
		s.Errorf("the file or the workers of nginx have changed from\n%sto\n%s", before, after)
	}

	// Without a server, and after other faults, the script tries again.
	lb.sh("serf tags -delete port_http")
	awaitFailedTry := func(text string) {
		s.Helper()
		// The handler sleeps between two tries.
		lb.await("pgrep -x sleep -P $(pgrep -d, -x update-upstream)", `\d`)
		lb.await("flock /run/upstream.lock update-upstream once 2>&1", text)
	}
	webs[0].setHealthy(false)
	tr.awaitServers("web2")
	webs[1].setHealthy(false)
	awaitFailedTry("no server is up")
	tr.awaitServers("web2")
	webs[0].setHealthy(true)
	tr.awaitServers("web1")

	lb.sh("cat /dev/zero >/var/tmp/large || true")
	webs[1].setHealthy(true)
	awaitFailedTry("I/O error|No space left")
	lb.sh("rm /var/tmp/large")
	tr.awaitServers("web1 web2")

	lb.write("/etc/nginx/conf.d/broken.conf", "broken")
	webs[1].setHealthy(false)
	awaitFailedTry("failed")
	lb.sh("rm /etc/nginx/conf.d/broken.conf")
	tr.awaitServers("web1")
	webs[1].setHealthy(true)
	tr.awaitServers("web1 web2")

	// A server without an agent stays while it works.
	job := s.cronJob(s.heading)
	webs[1].Kill()
	lb.await("serf members -status=failed -columns=name", "^web2\n$")
	lb.sh(job)
	lb.expect(countUpstream, 0, "^2\n")

	// A new member at its address can drain it, although the failed one still announces the port.
	webs[1].MustStart(s, "-node=renamed", "-join="+lb.Bind)
	webs[1].sh("serf tags -set drain_http=disk")
	lb.await("serf members -tag drain_http=disk -tag down_http=80 -columns=name", "^renamed\n$")
	lb.sh(job)
	lb.expect(countUpstream, 0, "^1\n")
	webs[1].sh("serf tags -delete drain_http")
	lb.sh("serf force-leave -prune web2")
	tr.awaitServers("web1 web2")

	// When a server without an agent stops, only cron can notice that.
	webs[1].Kill()
	lb.await("serf members -status=failed -columns=name", "^renamed\n$")
	webs[1].setHealthy(false)
	lb.sh(job)
	tr.awaitServers("web1")

	lb.cutGossip(webs...)
	lb.await("serf members -status=failed -columns=name", "^renamed\nweb1\n$")
	lb.sh(job)
	tr.awaitServers("web1")
}

// Traefik is not a Debian package, so this tests only the file.
func testTraefikFile(s *site) {
	webs, lb := s.newWebServers(2), s.newHost("lb")
	s.install(upstreamRecipe, lb)
	script := strings.Replace(s.printed(upstreamRecipe, "#!/bin/sh"), "  service nginx reload\n", "", 1)
	for line := range strings.Lines(s.printed(s.heading, "file=")) {
		variable, _, _ := strings.Cut(line, "=")
		script = regexp.MustCompile("(?m)^"+variable+"=.*\n").ReplaceAllLiteralString(script, line)
	}
	lb.write("/usr/local/bin/update-upstream", script)
	s.install(s.heading, lb)
	lb.expect("setpriv --reuid=65534 update-upstream", 1, "must run as root")
	s.start(webs)
	entry := func(h *host) string {
		return regexp.QuoteMeta("[[http.services.web.loadBalancer.servers]]\nurl = \"http://" + h.Host.Addr + ":80\"\n")
	}
	const file = "cat /etc/traefik/dynamic/web.toml"
	lb.await(file, "^"+entry(webs[0])+entry(webs[1])+"$")

	webs[1].Kill()
	lb.await("serf members -status=failed", "web2")
	lb.expect("update-upstream; "+file, 0, "^"+entry(webs[0])+entry(webs[1])+"$")
	webs[0].setHealthy(false)
	lb.await(file, "^"+entry(webs[1])+"$")
}

func testCaddy(s *site) {
	webs, lb := s.newWebServers(2), s.newHost("lb")
	s.install(deployRecipe, webs...)
	allow(lb, s.printed(deployRecipe, "ssh-keygen"), webs...)
	lb.write("/etc/serf/dns.json", s.printed(haproxyRecipe, `{"dns_addr"`))
	s.install(s.heading, lb)
	s.start(webs)
	lb.sh("caddy run --config /etc/caddy/Caddyfile >caddy.log 2>&1 &")
	tr := s.startTraffic(lb, "web1 web2")

	webs[0].sh("serf tags -set drain_http=disk")
	if took := tr.awaitServers("web2"); took > 10*time.Second {
		s.Errorf("Caddy has used a drained server for %v", took)
	}
	webs[0].sh("serf tags -delete drain_http")
	tr.awaitServers("web1 web2")
	lb.expect(s.printed(deployRecipe, "serf run -identity=ci.key -service=http -node"), 0, "1 ok")
	tr.awaitServers("web1 web2")
}
