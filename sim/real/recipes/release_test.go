//go:build real

package recipes

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"serf/sim/real/process"
)

// jobTimeout limits the wait for deploys to several servers.
const jobTimeout = 3 * time.Minute

// releaseJob begins the command that the job of CI runs.
const releaseJob = "serf release -identity=ci.key -service=http v"

// awaitRelease waits until all load balancers use exactly these servers, and all of them serve and
// announce the version.
func (w *wholeSite) awaitRelease(version, servers string) {
	w.Helper()
	process.Await(w, jobTimeout, time.Second/4, "the release "+version, func() error {
		const list = "serf members -status=alive -tag port_http=80 -tag release_http=%s -columns=name | xargs"
		if got := w.ci.sh(fmt.Sprintf(list, version)); got != servers+"\n" {
			return fmt.Errorf("got it on %q, want %q", got, servers)
		}
		return nil
	})
	w.awaitServers(servers)
	for _, c := range w.clients {
		all := c.received()
		for _, r := range all[len(all)-sampleResponses:] {
			if !strings.HasSuffix(r, "/"+version) {
				w.Fatalf("got the response %q, want the release %s", r, version)
			}
		}
	}
}

// runJob runs a command that may take minutes on the CI host, and checks its status and output.
func (w *wholeSite) runJob(command string, status int, patterns ...string) {
	w.Helper()
	w.startJob(command)
	w.awaitJob(status, patterns...)
}

func (w *wholeSite) startJob(command string) {
	w.Helper()
	w.ci.sh("rm -f job.out; (set +e; " + strings.TrimSpace(command) + "; echo status $?) >job.out 2>&1 &")
}

func (w *wholeSite) awaitJob(status int, patterns ...string) {
	w.Helper()
	process.Await(w, jobTimeout, time.Second/4, "the job of CI", func() error {
		if output := w.ci.read("/root/job.out"); !strings.Contains("\n"+output, "\nstatus ") {
			return fmt.Errorf("still running: %s", output)
		}
		return nil
	})
	w.ci.expect("cat job.out", 0, append(patterns, fmt.Sprintf("(?m)^status %d$", status))...)
}

// releaseCommand returns the command of the recipe, with shorter waits for the checks.
func (s *site) releaseCommand(version string) string {
	s.Helper()
	return strings.Replace(s.printed(deployRecipe, releaseJob), "v1.2.3\n", "-wait-healthy=10s -healthy-for=0 "+version, 1)
}

func (w *wholeSite) release(version string, status int, patterns ...string) {
	w.Helper()
	w.runJob(w.releaseCommand(version), status, patterns...)
}

// shutDown stops a web server in the order that loses no request.
func (w *wholeSite) shutDown(h *host) {
	w.Helper()
	h.leave()
	for _, c := range w.clients {
		c.await("no responses from "+h.Node, func(servers []string) bool { return !slices.Contains(servers, h.Node) })
	}
	h.sh("service nginx stop")
}

func (w *wholeSite) boot(h *host) {
	w.Helper()
	h.sh("service nginx start")
	h.MustStart(w)
}

// A request to a broken version would fail, so the clients show that it gets none.
func testBrokenReleases(s *site) {
	w := s.startWholeSite()
	w.release("v2", 0)
	const nginxPID = "/run/nginx.pid"
	otherPIDs := func() []string { return []string{w.webs[1].read(nginxPID), w.webs[2].read(nginxPID)} }
	before := otherPIDs()

	w.release("broken", 2, `unhealthy +web1 .*reverted to v2`)
	w.awaitRelease("v2", allServers)

	// The version of a rollback no longer starts.
	for _, h := range w.webs {
		h.sh("cd /srv/releases/v1.2.2; mv healthz broken")
	}
	w.release("v1.2.2", 2, `unhealthy +web1 .*reverted to v2`)
	w.awaitRelease("v2", allServers)

	// The command is killed while the first server has the broken version.
	pid := w.ci.sh(s.releaseCommand("broken") + " >/dev/null 2>&1 & echo $!")
	w.webs[0].await("readlink /srv/current", "broken")
	w.ci.sh("kill -KILL " + pid)
	w.awaitRelease("v2", allServers)

	if after := otherPIDs(); !slices.Equal(after, before) {
		s.Errorf("nginx has the PIDs %q on web2 and web3, want still %q", after, before)
	}
}

func testServersCatchUp(s *site) {
	w := s.startWholeSite()
	web1, web3 := w.webs[0], w.webs[2]
	w.release("v2", 0)
	web3.sh("tar -cf backup.tar -C / srv var/lib/serf/releases.json")

	// A new host has no version at all.
	web4 := w.newServer("web4")
	web4.sh("rm -r /srv/current /srv/releases")
	w.add(web4)
	const fourServers = allServers + " web4"
	w.awaitRelease("v2", fourServers)

	// One server is in maintenance during a release, and another one reboots.
	web1.sh("serf tags -set drain_http=disk")
	w.shutDown(web3)
	w.awaitServers("web2 web4")
	served := len(w.clients[0].received())
	w.release("v3", 0, `web1 +in maintenance`, `web3 .*left`)
	w.boot(web3)
	w.awaitRelease("v3", "web2 web3 web4")
	web1.expect("readlink /srv/current", 0, "/v2\n")
	web1.sh("serf tags -delete drain_http")
	w.awaitRelease("v3", fourServers)
	if slices.Contains(w.clients[0].received()[served:], "web1 v:/srv/releases/v2") {
		s.Error("web1 has served the old version after its maintenance")
	}

	// A restored host brings back the record of v2.
	w.shutDown(web3)
	web3.expect("rm -r /srv/*; tar -xf backup.tar -C /; readlink /srv/current", 0, "/v2\n")
	w.boot(web3)
	w.awaitRelease("v3", fourServers)
	w.ci.expect(s.printed(listSection, "serf release"), 0, "Wanted: v3,")
}

// A deploy of the web server concerns neither the API on the same hosts, nor the job of cron.
func testCanaryAndSecondService(s *site) {
	w := s.startWholeSite()
	for _, h := range w.webs {
		h.write("/root/api.conf", `daemon off; pid /run/api.pid; events {} http { access_log off; server { listen 8080; return 200 "`+h.Node+` v1"; } }`)
		h.write("/etc/systemd/system/api.service", "User=root\nWorkingDirectory=/\nExecStart=nginx -c /root/api.conf\n")
		h.write("/etc/serf/apps/api.conf", s.printed(secondSection, "ARCHIVE"))
		h.write("/etc/serf/api.json", s.printed(secondSection, "{"))
		h.sh("systemctl start api")
		h.shWithAgentUnit(s.printed(secondSection, "systemctl"))
		h.await("serf info", "api = up")
	}
	nginx := w.balancers[1]
	nginx.appendTo("/etc/serf/render/nginx.tmpl", s.printed(secondSection, "upstream api"))
	nginx.sh(s.printed(secondSection, "sed"))
	api := s.startTrafficTo(nginx.host, "8080", allServers)
	w.ci.sh("serf watch >changes 2>&1 &")
	monitor := strings.Replace(s.cronJob(monitorRecipe), "-expect=3", "-expect=7", 1)
	w.ci.sh("(while :; do " + monitor + " >>mail; echo >>jobs; sleep 1; done) >/dev/null 2>&1 &")

	w.release("v1.2.2", 0)
	w.runJob(s.printed(s.heading, "serf release -identity"), 0, `ok +web1`)
	list := s.printed(listSection, "serf release")
	w.ci.expect(list, 0, `Wanted: v1.2.2, released by ci`, `web1 +v2 `, `web2 +v1.2.2 `, `web3 +v1.2.2 `)
	w.webs[0].expect("curl -sS 127.0.0.1", 0, "/v2$")
	w.webs[1].expect("curl -sS 127.0.0.1", 0, "/v1.2.2$")
	w.release("v2", 0)
	w.awaitRelease("v2", allServers)
	api.awaitServers(allServers)
	w.ci.expect("cat mail", 0, "^$")
	w.ci.expect("wc -l <jobs", 0, `^\d\d`)
	w.ci.expect("grep -c deploying_http changes", 0)
	w.ci.expect("grep down_api changes", 1)

	w.ci.sh("mkdir /srv/api; touch server.js; tar -czf /srv/api/v1.tar.gz server.js")
	w.runJob(withoutWaits(s.printed(secondSection, "serf release")), 0, "on 3 of 3 servers")
	for _, h := range w.webs {
		h.expect("realpath /srv/api/current /srv/current", 0, "^/srv/api/releases/v1\n/srv/releases/v2\n$")
	}
	w.ci.expect(list, 0, `Wanted: v2,`)
}
