//go:build real

package recipes

import (
	"slices"
	"strings"
)

// allow adds the line that a script prints on one host to the allowed signers of others.
func allow(from *host, script string, hosts ...*host) {
	line := from.sh(script)
	for _, h := range hosts {
		h.appendTo("/etc/serf/allowed_signers", line)
	}
}

func testDeploy(s *site) {
	webs, ci := s.newWebServers(3), s.newHost("ci")
	s.install(s.heading, webs...)
	allow(ci, s.printed(s.heading, "ssh-keygen"), webs...)
	_, tr := s.startHAProxy(webs)
	deploy := s.printed(s.heading, "serf run -identity=ci.key -tag")
	withRelease := func(version string) string {
		return strings.NewReplacer("v1.2.3", version, "-wait-healthy=1m", "-wait-healthy=10s").Replace(deploy)
	}
	wantReleases := func(versions ...string) {
		s.Helper()
		for i, h := range webs {
			h.expect("curl -sS 127.0.0.1", 0, " "+versions[i]+"$")
		}
	}

	ci.expect(withRelease("../releases"), 2, `failed +web1`, "invalid version")
	ci.expect(withRelease("broken"), 2, `unhealthy +web1 .*check http: status 404`, `skipped +web2`, `skipped +web3`)
	wantReleases("broken", "v1.2.2", "v1.2.2")
	ci.expect(s.printed(s.heading, "serf run -identity=ci.key -node"), 0, `ok +web1 .*deployed v1.2.2`)
	tr.awaitServers("web1 web2 web3")

	const nginxPID = "cat /run/nginx.pid"
	before := webs[2].sh(nginxPID)
	ci.expect(deploy, 0, "3 ok")
	wantReleases("v1.2.3", "v1.2.3", "v1.2.3")
	if webs[2].sh(nginxPID) == before {
		s.Error("nginx was not restarted")
	}
	tr.awaitServers("web1 web2 web3")
	if slices.Contains(tr.received(), "web1 broken") {
		s.Error("the broken release has served a request")
	}

	webs[0].sh("serf tags -delete port_http")
	ci.expect(deploy, 2, `failed +web1`, "this host is drained")
}

func testCommand(s *site) {
	own, db := s.newHost("own"), s.newHost("db1")
	s.install(s.heading, s.hosts...)
	own.sh("mkdir .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519")
	allow(own, s.printed(s.heading, "echo"), s.hosts...)
	s.start(nil)
	command := s.printed(s.heading, "serf run")
	own.expect(command, 0, `ok +own`, `ok +db1`, `(?s)% /var\n.*% /var\n`)
	db.expect(command, 1, `denied +own`, `denied +db1`)
	db.Kill()
	own.expect(command, 2, `ok +own`, `unreachable +db1`)
}

func testMonitoring(s *site) {
	webs, db, mail := s.newWebServers(1), s.newHost("db1"), s.newHost("mail1")
	s.install(s.heading, s.hosts...)
	s.start(webs)
	_, job, _ := strings.Cut(s.printed(s.heading, "*/5"), " root ")
	if strings.Contains(job, "%") {
		s.Fatal("cron ends a command at %")
	}
	db.expect(job, 0, "^$")

	webs[0].setHealthy(false)
	db.sh("head -c 30M /dev/zero >/var/tmp/large")
	mail.Kill()
	webs[0].AwaitLog(s, "Check 'http' is down")
	db.await(job, "http is down")
	db.expect(job, 0, `failed +web1`, `failed +db1`, `/var is 9\d% full`, `unreachable +mail1`)
}
