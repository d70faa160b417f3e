//go:build real

package recipes

import (
	"slices"
	"time"
)

// allServers are the web servers with which a wholeSite starts.
const allServers = "web1 web2 web3"

// wholeSite has all recipes together: three web servers, a load balancer with HAProxy, one with
// nginx, and a CI host. A client sends requests to each load balancer all the time.
type wholeSite struct {
	*site
	webs, balancers []*host
	ci              *host
	signer          string // the line of CI in allowed_signers
	certificate     string // of releaseServer
	clients         []*traffic
}

func (s *site) startWholeSite() *wholeSite {
	s.Helper()
	haproxy, nginx := s.newHost("lb1"), s.newHost("lb2")
	w := &wholeSite{site: s, balancers: []*host{haproxy, nginx}, ci: s.newHost("ci")}
	s.install(haproxyRecipe, haproxy)
	s.install(upstreamRecipe, nginx)
	s.install(monitorRecipe, s.hosts...)
	w.signer = w.ci.sh(s.printed(deployRecipe, "ssh-keygen"))
	s.install(convergeRecipe, w.ci)
	w.publishReleases()
	w.webs = []*host{w.newServer("web1"), w.newServer("web2"), w.newServer("web3")}
	s.start(w.webs)
	haproxy.sh(s.printed(haproxyRecipe, "service"))
	nginx.sh(s.printed(upstreamRecipe, "update-upstream"))
	w.startClients(allServers)
	return w
}

// publishReleases makes the CI host serve the releases v2, v3 and broken as releaseServer.
func (w *wholeSite) publishReleases() {
	w.Helper()
	w.ci.write("/etc/nginx/sites-available/default",
		"server { listen 443 ssl; ssl_certificate /root/tls.crt; ssl_certificate_key /root/tls.key; root /srv; }")
	w.certificate = w.ci.sh(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=` + releaseServer + ` -keyout tls.key -out tls.crt
		for v in v2 v3 broken; do
			mkdir $v
			[ $v = broken ] || touch $v/healthz
			tar -czf /srv/$v.tar.gz -C $v .
		done
		service nginx start >&2
		cat tls.crt`)
}

// newServer creates a web server with all its recipes. Its agent is not running yet.
func (w *wholeSite) newServer(name string) *host {
	w.Helper()
	h := w.newWebServer(name)
	w.install(deployRecipe, h)
	w.install(monitorRecipe, h)
	h.write("/etc/serf/allowed_signers", w.signer)
	h.write("/etc/hosts", w.ci.Host.Addr+" "+releaseServer+"\n")
	h.write("/etc/ssl/certs/ca-certificates.crt", w.certificate)
	// A published release is the same on all hosts, so nginx adds the name.
	h.write("/etc/nginx/sites-available/default", `server { listen 80; root /srv/current;
		location = / { if (!-f /srv/current/healthz) { return 500; } return 200 "`+name+` v:$realpath_root"; } }`)
	h.sh("rm -r /srv/releases/broken; service nginx reload")
	return h
}

// add starts the agent of a new web server, and announces it.
func (w *wholeSite) add(h *host) {
	w.Helper()
	h.MustStart(w, "-join="+w.balancers[0].Bind)
	h.sh(w.printed(announceRecipe, "serf tags"))
}

func (w *wholeSite) startClients(servers string) {
	w.Helper()
	w.clients = nil
	for _, lb := range w.balancers {
		w.clients = append(w.clients, w.startTraffic(lb, servers))
	}
}

// stopClients is for faults that must fail requests, such as the loss of a server's power.
func (w *wholeSite) stopClients() {
	for _, c := range w.clients {
		c.stop()
	}
}

func (w *wholeSite) awaitServers(servers string) {
	w.Helper()
	for _, c := range w.clients {
		c.awaitServers(servers)
	}
}

// awaitStatus waits until the agents of both load balancers list exactly these web servers with a
// status.
func (w *wholeSite) awaitStatus(status, names string) {
	w.Helper()
	for _, lb := range w.balancers {
		lb.await("serf members -name='web.*' -columns=name -status="+status+" | xargs", "^"+names+"\n$")
	}
}

func testSerfFails(s *site) {
	w := s.startWholeSite()
	repair := s.cronJob(upstreamRecipe)

	// The load balancers still reach each other, so their view is not doubtful.
	for _, lb := range w.balancers {
		lb.cutGossip(append([]*host{w.ci}, w.webs...)...)
	}
	w.awaitStatus("failed", allServers)
	w.balancers[0].expect("serf info", 0, "state = joined")
	time.Sleep(35 * time.Second) // by default, HAProxy believes NXDOMAIN only after 30 s
	w.balancers[1].sh(repair)
	w.awaitServers(allServers)
	for _, lb := range w.balancers {
		lb.Host.Heal()
	}
	w.awaitStatus("alive", allServers)

	// All agents are killed, one after another. Those of the load balancers return first.
	for i, failed := range []string{"web1", "web1 web2", allServers} {
		w.webs[i].Kill()
		w.awaitStatus("failed", failed)
	}
	w.awaitServers(allServers)
	for _, h := range slices.Concat(w.balancers, []*host{w.ci}) {
		h.Kill()
	}
	w.balancers[1].sh(repair)
	w.awaitServers(allServers)
	for _, h := range w.balancers {
		h.MustStart(s)
	}
	w.balancers[1].await("serf members -status=alive -columns=name | xargs", "^lb1 lb2\n$")
	w.balancers[1].sh(repair)
	w.awaitServers(allServers)
	for _, h := range append([]*host{w.ci}, w.webs...) {
		h.MustStart(s)
	}
	w.awaitStatus("alive", allServers)

	// This is the price: servers that are all drained still get requests.
	for _, h := range w.webs {
		h.sh("serf tags -set drain_http=all")
	}
	w.balancers[0].await("dig -p 7353 @127.0.0.1 _http._tcp.serf.internal SRV", "NXDOMAIN")
	w.clients[0].awaitServers(allServers)
	for _, h := range w.webs {
		h.sh("serf tags -delete drain_http")
	}
	w.awaitServers(allServers)

	// Servers that are really gone are not kept.
	const limit = 15 * time.Second
	replacements := []*host{w.newServer("web4"), w.newServer("web5")}
	w.stopClients()
	for _, h := range w.webs {
		h.destroy()
	}
	w.awaitStatus("failed", allServers)
	for _, h := range replacements {
		w.add(h)
	}
	start := time.Now()
	w.startClients("web4 web5")
	w.balancers[1].await(countUpstream, "^2\n")
	took := time.Since(start)
	s.Logf("the load balancers have used exactly the new servers after %v", took)
	if took > limit {
		s.Errorf("want at most %v", limit)
	}
}
