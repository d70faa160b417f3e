//go:build real

package recipes

import (
	"strings"

	"serf/sim/real/process"
)

// Debian's serf follows a check without knowing of it.
func testAnnounce(s *site) {
	webs := s.newWebServers(1)
	old := s.newHostWith(process.Theirs, "old")
	old.write("/etc/serf/handler.json", `{"event_handlers": ["member-update=cut -f 4 | grep -o '[a-z]*_http' >>/root/updates"]}`)
	old.write("/etc/serf/key.json", `{"encrypt_key": "`+gossipKey+`"}`)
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

func testDrain(s *site) {
	s.blocks = append(s.blocks, readPage(s.T, "../../../docs/checks.md")...)
	webs := s.newWebServers(3)
	webs[0].write("/etc/serf/http.json", `{"http_addr": "127.0.0.1"}`)
	const metrics = "curl -sS 127.0.0.1:7380/metrics | grep ^serf_check_up"
	lb, tr := s.startHAProxy(webs)
	webs[0].expect(metrics, 0, `^serf_check_up\{check="http"\} 1\n$`)

	webs[0].sh(strings.TrimPrefix(s.printed(s.heading, "sudo serf tags -set"), "sudo "))
	tr.awaitServers("web2 web3")
	webs[0].sh("service nginx stop")
	webs[0].Kill()
	webs[0].MustStart(s)
	webs[0].expect("serf info", 0, "http = drained: disk")
	webs[0].expect(metrics, 1)
	lb.await("serf members -name=web1", " alive +down_http=80,drain_http=disk,role=web\n")

	// The drain ends too early.
	webs[0].sh(strings.TrimPrefix(s.printed(s.heading, "sudo serf tags -delete"), "sudo "))
	lb.await("serf members -name=web1", " alive +down_http=80,role=web\n")
	webs[0].await(metrics, `^serf_check_up\{check="http"\} 0\n$`)
	webs[0].expect("curl -sS 127.0.0.1:7380/v1/tags", 0, `"port_http":"80"`)
	webs[0].sh("service nginx start")
	tr.awaitServers("web1 web2 web3")
}
