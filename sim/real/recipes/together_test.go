//go:build real

package recipes

// allServers are the web servers with which a wholeSite starts.
const allServers = "web1 web2 web3"

// wholeSite has all recipes together: three web servers, three load balancers with rendered lists,
// and a CI host. A client sends requests to each load balancer all the time.
type wholeSite struct {
	*site
	webs        []*host
	balancers   []*balancer // HAProxy, nginx and Caddy
	ci          *host
	signer      string // the line of CI in allowed_signers
	certificate string // of releaseServer
	clients     []*traffic
}

func (s *site) startWholeSite() *wholeSite {
	s.Helper()
	w := &wholeSite{site: s}
	w.balancers = []*balancer{
		s.newBalancer("lb1", haproxyRecipe), s.newBalancer("lb2", nginxRecipe), s.newBalancer("lb3", caddyRecipe),
	}
	w.ci = s.newHost("ci")
	s.install(monitorRecipe, s.hosts...)
	w.signer = w.ci.sh(s.printed(deployRecipe, "ssh-keygen"))
	w.serveArchives()
	w.publishReleases()
	w.webs = []*host{w.newServer("web1"), w.newServer("web2"), w.newServer("web3")}
	s.start(w.webs)
	for _, lb := range w.balancers {
		lb.enable()
	}
	w.startClients(allServers)
	return w
}

// newCertificate returns a command that writes the files FILE.crt and FILE.key for a host name.
func newCertificate(name, file string) string {
	return "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=" + name +
		" -addext subjectAltName=DNS:" + name + " -keyout " + file + ".key -out " + file + ".crt"
}

// serveArchives makes the CI host serve its folder /srv as releaseServer.
func (w *wholeSite) serveArchives() {
	w.Helper()
	w.ci.write("/etc/nginx/sites-available/default",
		"server { listen 443 ssl; ssl_certificate /root/tls.crt; ssl_certificate_key /root/tls.key; root /srv; }")
	w.certificate = w.ci.sh(newCertificate(releaseServer, "tls") + "; service nginx start >&2; cat tls.crt")
}

// publishReleases writes the archives of the static releases v2, v3 and broken.
func (w *wholeSite) publishReleases() {
	w.Helper()
	w.ci.sh(`for v in v2 v3 broken; do
			mkdir $v
			touch $v/index.html
			if [ $v = broken ]; then touch $v/broken; else touch $v/healthz; fi
			tar -czf /srv/$v.tar.gz -C $v .
		done`)
}

// prepareForReleases gives a server the files of the deploy recipe, and access to the archives.
func (w *wholeSite) prepareForReleases(h *host) {
	w.Helper()
	w.install(deployRecipe, h)
	h.write("/etc/serf/allowed_signers", w.signer)
	h.write("/etc/hosts", w.ci.Host.Addr+" "+releaseServer+"\n")
	h.write("/etc/ssl/certs/ca-certificates.crt", w.certificate)
}

// newServer creates a web server with all its recipes. Its agent is not running yet.
func (w *wholeSite) newServer(name string) *host {
	w.Helper()
	h := w.newWebServer(name)
	w.prepareForReleases(h)
	w.install(monitorRecipe, h)
	// A published release is the same on all hosts, so nginx adds the name.
	h.write("/etc/nginx/sites-available/default", `server { listen 80; `+w.printed(deployRecipe, "root ")+`
		location = / {
			if (!-d /srv/current) { return 500; }
			if (-f /srv/current/broken) { return 500; }
			return 200 "`+name+` v:$realpath_root"; } }`)
	h.sh("service nginx reload")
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
		w.clients = append(w.clients, w.startTraffic(lb.host, servers))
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

// awaitStatus waits until the agents of all load balancers list exactly these web servers with a
// status.
func (w *wholeSite) awaitStatus(status, names string) {
	w.Helper()
	for _, lb := range w.balancers {
		lb.await("serf members -name='web.*' -columns=name -status="+status+" | xargs", "^"+names+"\n$")
	}
}

// awaitLists waits until the files of all load balancers have exactly these servers.
func (w *wholeSite) awaitLists(webs ...*host) {
	w.Helper()
	for _, lb := range w.balancers {
		lb.awaitList(webs...)
	}
}
