//go:build real

package recipes

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"serf/sim/testutil"
)

// shopName is the only host name that the application accepts.
const shopName = "www.example.com"

// shopSite is a site with the application server of the manual: Django in gunicorn, with production
// settings. It has one load balancer of each kind, which serves only port 80 at first.
type shopSite struct {
	*wholeSite
	shopCertificate string // is also in /etc/ssl/site.pem of each load balancer, with its key
}

// startShop returns when all load balancers serve the version before-serf from n servers. The CI
// host has the archives v1, v2 and broken.
func (s *site) startShop(n int) *shopSite {
	s.Helper()
	return s.startShopBehind(n, nginxRecipe, haproxyRecipe, caddyRecipe, traefikRecipe)
}

func (s *site) startShopBehind(n int, recipes ...string) *shopSite {
	s.Helper()
	s.replaceInBlocks("http=/healthz", strings.TrimSpace(s.printed(applicationRecipe, "http=")))
	s.replaceInBlocks("port_http=80\n", "port_http=8000\n")
	w := &shopSite{wholeSite: &wholeSite{site: s}}
	w.addBalancers(recipes...)
	w.ci = s.newHost("ci")
	w.signer = w.ci.sh(s.printed(deployRecipe, "ssh-keygen"))
	w.serveArchives()
	w.publishShop()
	w.shopCertificate = w.ci.sh(newCertificate(shopName, "site") + "; cat site.crt")
	for i := range n {
		w.webs = append(w.webs, w.newShopServer(fmt.Sprintf("web%d", i+1)))
	}
	s.start(w.webs)
	for _, lb := range w.balancers {
		lb.write("/etc/ssl/site.pem", w.shopCertificate+w.ci.read("/root/site.key"))
		lb.enable()
	}
	w.awaitLists(w.webs...)
	return w
}

func (w *wholeSite) addOneBalancerOfEachKind() {
	w.Helper()
	w.addBalancers(nginxRecipe, haproxyRecipe, caddyRecipe, traefikRecipe)
}

func (w *wholeSite) addBalancers(recipes ...string) {
	w.Helper()
	for _, recipe := range recipes {
		if _, err := exec.LookPath("traefik"); err != nil && recipe == traefikRecipe {
			w.Logf("the site has no Traefik: %v", err)
			continue
		}
		w.balancers = append(w.balancers, w.newBalancer(strings.ToLower(recipe), recipe))
	}
}

func (w *shopSite) publishShop() {
	w.Helper()
	testutil.Require(w, fs.WalkDir(os.DirFS("testdata/shop"), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			w.ci.copy(filepath.Join("testdata/shop", path), "/root/shop/"+path)
		}
		return err
	}))
	w.ci.appendTo("/root/shop/shop/settings.py", w.printed(applicationRecipe, "ALLOWED_HOSTS"))
	// Django starts without its URLs, and redirects to HTTPS before it loads them.
	w.ci.sh(`tar -czf /srv/v1.tar.gz -C shop .; cp /srv/v1.tar.gz /srv/v2.tar.gz
		echo 'import missing_module' >>shop/shop/urls.py; tar -czf /srv/broken.tar.gz -C shop .`)
}

func (w *shopSite) newShopServer(name string) *host {
	w.Helper()
	h := w.newHost(name)
	h.port = "8000"
	h.write("/etc/hostname", name)
	w.prepareForReleases(h)
	w.install(announceRecipe, h)
	w.install(applicationRecipe, h)
	h.feed("mkdir -p /srv/releases/before-serf; tar -xz -C /srv/releases/before-serf", w.ci.read("/srv/v1.tar.gz"))
	h.sh(w.printed(applicationRecipe, "ln "))
	return h
}

// change makes the changes of a section on all load balancers, and lets them load the result.
func (w *shopSite) change(heading string) {
	w.Helper()
	for i, b := range w.blocks {
		w.blocks[i].used = b.used || b.heading == heading // even if the site has no Traefik
	}
	for _, lb := range w.balancers {
		for _, b := range w.blocks {
			if b.heading == heading && strings.HasPrefix(b.path, "/etc/"+lb.program+"/") {
				b.applyTo(lb.host)
			}
		}
		if lb.program == "traefik" {
			lb.sh("systemctl restart traefik")
		} else {
			lb.sh("systemctl reload " + lb.program)
		}
	}
}

// curlTo returns a command that requests a URL of the shop from an address with a port.
func curlTo(address, url string) string {
	return "curl -sSk -m 10 --connect-to ::" + address + " " + url
}

// forgedHeaders are options of curl that claim another address, and HTTPS. gunicorn reads an
// underscore in a name as a dash.
const forgedHeaders = " -H 'X-Forwarded-For: 198.51.100.1' -H 'X-Forwarded-Proto: https'" +
	" -H 'X_Forwarded_For: 198.51.100.2' -H 'X-Forwarded_For: 198.51.100.3' -H 'X_Forwarded-Proto: https'"

// wantForgeriesIgnored checks what the application learns of a visitor who connects directly.
func (w *shopSite) wantForgeriesIgnored(lb *balancer, scheme, port string) {
	w.Helper()
	url := scheme + "://" + shopName
	w.ci.await(curlTo(lb.Host.Addr+":"+port, url+"/healthz")+forgedHeaders, exactly("%s from %s", url, w.ci.Host.Addr))
}

// A proxy in front of the load balancers ends HTTPS.
func testBehindAProxy(s *site) {
	w := s.startShop(1)
	proxy := s.newHost("proxy")
	proxy.write("/etc/ssl/site.pem", w.balancers[0].read("/etc/ssl/site.pem"))
	visits := map[*balancer]string{}
	for i, lb := range w.balancers {
		proxy.appendTo("/etc/nginx/conf.d/front.conf", fmt.Sprintf(`server { listen %d ssl;
			ssl_certificate /etc/ssl/site.pem; ssl_certificate_key /etc/ssl/site.pem;
			proxy_set_header Host $http_host;
			proxy_set_header X-Forwarded-For $remote_addr;
			proxy_set_header X-Forwarded-Proto https;
			location / { proxy_pass http://%s; } }`, 8440+i, lb.Host.Addr))
		visits[lb] = curlTo(fmt.Sprintf("%s:%d", proxy.Host.Addr, 8440+i), "https://"+shopName+"/visitor") + " -L --max-redirs 3"
	}
	proxy.sh("systemctl start nginx")
	for _, lb := range w.balancers {
		w.wantForgeriesIgnored(lb, "http", "80")
		w.ci.await(visits[lb]+" 2>&1", `Maximum \(3\) redirects`)
	}

	s.replaceInBlocks("192.0.2.0/24", proxy.Host.Addr+"/32")
	w.change(proxyRecipe)
	for _, lb := range w.balancers {
		w.ci.await(visits[lb], exactly("https://%s from %s,%s", shopName, w.ci.Host.Addr, proxy.Host.Addr))
		w.wantForgeriesIgnored(lb, "http", "80")
	}
	checkHostNameForHAProxy(w.balancers[1])
}

// checkHostNameForHAProxy adds the line with which the application accepts HAProxy's own check.
func checkHostNameForHAProxy(lb *balancer) {
	lb.t.Helper()
	const stats = `python3 -c 'import socket; s = socket.socket(socket.AF_UNIX); s.connect("/run/haproxy/admin.sock")
s.send(b"show stat\n"); print(s.makefile().read())'`
	lb.await(stats, "web,web1,.*L7OK,400,")
	page, err := os.ReadFile("../../../docs/other-load-balancers.md")
	testutil.Require(lb.t, err)
	m := regexp.MustCompile("`(http-check send .*?)` after `(.*?)`").FindStringSubmatch(string(page))
	if m == nil {
		lb.t.Fatal("the page has no line that sends the host name")
	}
	block{path: "/etc/serf/render/haproxy.tmpl", text: "  " + m[1] + "\n", after: m[2]}.applyTo(lb.host)
	lb.sh("systemctl reload " + lb.unit)
	lb.await(stats, "web,web1,.*L7OK,200,")
}
