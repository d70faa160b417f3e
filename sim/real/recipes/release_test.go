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

// awaitRelease waits until all load balancers use exactly these servers, and all of them serve and
// announce the version.
func (w *wholeSite) awaitRelease(version, servers string) {
	w.Helper()
	process.Await(w, jobTimeout, time.Second/4, "the release "+version, func() error {
		const list = "flock /run/release.lock serf members -status=alive -tag port_http=80 -tag release=%s -columns=name | xargs"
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

// startJob runs a command on the CI host in the background. The result waits for its end, and
// checks its exit status.
func (w *wholeSite) startJob(command string) (wait func(status int)) {
	w.Helper()
	w.ci.sh("rm -f job.out; (set +e; " + strings.TrimSpace(command) + "; echo status $?) >job.out 2>&1 &")
	return func(status int) {
		w.Helper()
		process.Await(w, jobTimeout, time.Second/4, command, func() error {
			if r := w.ci.try("cat job.out", ""); !strings.Contains("\n"+r.Stdout, "\nstatus ") {
				return fmt.Errorf("still running: %s", r.Stdout)
			}
			return nil
		})
		w.ci.expect("cat job.out", 0, fmt.Sprintf("(?m)^status %d$", status))
	}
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

// newReplacement retires a web server, and creates one with its name and without any release.
func (w *wholeSite) newReplacement(old *host) *host {
	w.Helper()
	w.shutDown(old)
	old.destroy()
	h := w.newServer(old.Node)
	h.sh("rm -r /srv/current /srv/releases")
	return h
}

// shortenDeploys lets deploys wait less for the checks.
func (w *wholeSite) shortenDeploys() {
	w.Helper()
	w.ci.sh("sed -i 's/-wait-healthy=1m/-wait-healthy=15s -healthy-for=0/' /usr/local/bin/release /usr/local/bin/converge")
}

// awaitDeploy waits until a run drains a server.
func (w *wholeSite) awaitDeploy() {
	w.Helper()
	w.ci.await("serf members -tag 'deploying_http=.+' -columns=name", "web")
}

func testConverge(s *site) {
	w := s.startWholeSite()
	w.shortenDeploys()
	web1, web3, cron := w.webs[0], w.webs[2], s.cronJob(convergeRecipe)
	w.ci.expect("converge --help", 1, "invalid version")
	w.ci.expect(cron, 0, "^$") // no version is wanted yet

	// A maintenance lasts for a whole deploy.
	web1.sh("serf tags -set drain_http=disk")
	w.awaitServers("web2 web3")
	w.startJob(s.printed(s.heading, "release "))(0)
	w.awaitRelease("v1.2.3", "web2 web3")
	web1.sh("serf tags -delete drain_http")
	w.awaitRelease("v1.2.3", allServers)
	w.ci.expect(cron, 0, "^$")

	// A host that has the role but not the service keeps no server from catching up.
	w.balancers[0].sh("serf tags -set role=web")
	w.ci.await("serf members -name=lb1", "role=web")
	w.ci.expect(cron, 0, "^$")

	// A server is down for a whole deploy, and catches up without cron when it joins.
	w.shutDown(web3)
	w.startJob("release v2")(0)
	w.boot(web3)
	w.awaitRelease("v2", allServers)

	// A server is shut down before its turn. The job fails, and the others are rolled back.
	wait := w.startJob("release v3")
	w.awaitDeploy()
	w.shutDown(web3)
	wait(2)
	w.awaitRelease("v2", "web1 web2")
	w.boot(web3)
	w.awaitRelease("v2", allServers)
}

func testReplacements(s *site) {
	w := s.startWholeSite()
	w.shortenDeploys()
	web1, web3, cron := w.webs[0], w.webs[2], s.cronJob(convergeRecipe)
	w.startJob("release v2")(0)

	// A broken release gets no request, and is rolled back.
	w.startJob("release broken")(2)
	w.awaitRelease("v2", allServers)

	// A server is replaced during a deploy. Its tags follow its join, so it may need cron.
	web3 = w.newReplacement(web3)
	wait := w.startJob("release v3")
	w.awaitDeploy()
	w.add(web3)
	wait(0)
	w.ci.sh(cron)
	w.awaitRelease("v3", allServers)

	// A server is replaced between deploys. It announces its port with the first result of its
	// check, which can be later than its role.
	web3 = w.newReplacement(web3)
	w.add(web3)
	w.ci.await("serf members -name=web3", "alive .*down_http=80")
	w.ci.sh(cron)
	w.awaitRelease("v3", allServers)

	// A server is in maintenance between deploys, and its operator leaves another release on it.
	web1.sh("serf tags -set drain_http=disk")
	w.awaitServers("web2 web3")
	web1.sh("echo v2 | deploy; serf tags -delete drain_http")
	w.ci.await("serf members -name=web1", "port_http=80.*release=v2")
	w.ci.expect(cron, 0, `ok +web1 .*deployed v3`)
	w.awaitRelease("v3", allServers)

	// A server in maintenance whose script fails stops neither a rollback nor a deploy.
	web3.sh("serf tags -set drain_http=disk")
	web3.write("/usr/local/bin/deploy", "#!/bin/sh\nexit 1\n")
	w.awaitServers("web1 web2")
	w.stopClients()
	w.ci.sh("sed -i 's/-drain=5s/-drain=1ms/' /usr/local/bin/release /usr/local/bin/converge")
	const releases = "serf members -name='web[12]' -columns=tag:release | xargs"
	w.startJob("converge v2")(2)
	w.ci.await(releases, "^v2 v2\n$")
	w.startJob("release v1.2.2")(0)
	w.ci.await(releases, "^v1.2.2 v1.2.2\n$")
}

// A deploy of the web server concerns neither the API on the same hosts, nor the job of cron.
func testTwoServices(s *site) {
	w := s.startWholeSite()
	for _, h := range w.webs {
		h.write("/root/api.conf", `pid /run/api.pid; events {} http { access_log off; server { listen 8080; return 200 "`+h.Node+` v1"; } }`)
		h.write("/etc/serf/api.json", `{"checks": ["api=/healthz"]}`)
		// "service nginx restart" must not find this process.
		h.sh("cp /usr/sbin/nginx /usr/local/bin/api; api -c /root/api.conf >api.log 2>&1")
		h.sh("serf tags -set port_api=8080; kill -HUP $(pgrep -of '^serf agent')")
		h.await("serf info", "api = up")
	}
	haproxy := w.balancers[0]
	haproxy.appendTo("/etc/serf/render/haproxy.tmpl", `listen api
  bind :8080
{{- range service "api"}}
  server {{.Node}} {{.HostPort}}
{{- end}}
`)
	haproxy.await("serf members | grep -c port_api", "^3\n$")
	haproxy.sh("sed -i 's|-check=|-check=api=/healthz &|' /etc/serf/render/haproxy.conf; systemctl restart " + haproxy.unit)
	api := s.startTrafficTo("http://"+haproxy.Host.Addr+":8080", allServers)
	w.ci.sh("serf watch >changes 2>&1 &")
	monitor := strings.Replace(s.cronJob(monitorRecipe), "-expect=3", "-expect=7", 1)
	w.ci.sh("(while :; do " + monitor + " >>mail; echo >>jobs; sleep 1; done) >/dev/null 2>&1 &")

	w.startJob("release v2")(0)
	w.awaitRelease("v2", allServers)
	api.awaitServers(allServers)
	w.ci.expect("cat mail", 0, "^$")
	w.ci.expect("wc -l <jobs", 0, `^\d\d`)
	w.ci.expect("grep -c deploying_http changes", 0)
	w.ci.expect("grep down_api changes", 1)
}
