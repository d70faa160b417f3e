//go:build real

package recipes

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// startRedirectingProxy is the script that puts nginx in front of gunicorn on a web server. nginx
// redirects without asking the application, unless a load balancer has received HTTPS.
const startRedirectingProxy = `
cat >/etc/nginx/conf.d/shop.conf <<'EOF'
server {
  listen 8000;
  if ($http_x_forwarded_proto != https) { return 301 https://` + shopName + `$request_uri; }
  location / { proxy_pass http://127.0.0.1:8001; proxy_set_header Host $http_host; }
}
EOF
systemctl start nginx`

// redirectingShop is a shop whose checks have only a path, and so get a redirect to HTTPS.
type redirectingShop struct {
	*shopSite
	orders []func() (string, error) // one for each load balancer
}

func startRedirectingShop(t *testing.T) *redirectingShop {
	s := &site{T: t, blocks: readPages(t), network: process.NewNetwork(t)}
	s.replaceInBlocks(strings.TrimSpace(s.printed(applicationRecipe, "http=")), "http=/healthz")
	s.replaceInBlocks("--bind 0.0.0.0:8000 --workers 2 --threads 8", "--bind 127.0.0.1:8001 --workers 2")
	s.replaceInBlocks("systemctl enable --now shop", "systemctl enable --now shop"+startRedirectingProxy)
	w := &redirectingShop{shopSite: s.startShopBehind(3, nginxRecipe, caddyRecipe)}
	w.change(httpsRecipe)
	for _, h := range w.webs {
		h.expect("curl -sS -o /dev/null -w '%{http_code}' 127.0.0.1:8000/healthz", 0, "^301$")
	}
	for _, lb := range w.balancers {
		w.ci.await(curlTo(lb.Host.Addr+":443", "https://"+shopName), "before-serf")
		browser := s.newBrowser(lb, w.shopCertificate, false)
		browser.Transport.(*http.Transport).DisableKeepAlives = true
		w.orders = append(w.orders, func() (string, error) { return browse(t.Context(), browser, payPage) })
	}
	return w
}

// send sends orders at a share of the capacity of all servers, and returns the length of the
// shortest list meanwhile.
func (w *redirectingShop) send(l *load, share float64, duration time.Duration) (shortest int) {
	const capacity = 3 * 2 * 5 // servers, workers, and requests for payPage per second
	var mu sync.Mutex
	next := 0
	order := func() (string, error) {
		mu.Lock()
		request := w.orders[next%len(w.orders)]
		next++
		mu.Unlock()
		return request()
	}
	shortest = len(w.webs)
	l.before = func() {
		for _, lb := range w.balancers {
			shortest = min(shortest, len(hostPort.FindAllString(lb.read(lb.list), -1)))
		}
	}
	l.repeat(order, share*capacity, duration)
	return shortest
}

func TestMeasureSiteBehindARedirect(t *testing.T) {
	measurement(t)
	w := startRedirectingShop(t)
	w.release("v1", 0)
	w.awaitLists(w.webs...)

	var l load
	testutil.Want(t, "servers in the shortest list in the peak", w.send(&l, 1.15, 35*time.Second), len(w.webs))
	w.ci.expect("serf members -tag 'down_http=.+' | wc -l", 0, "^3\n")

	// The queues remain for the start of the release, so its first server is busy.
	began := time.Now()
	w.startJob(strings.Replace(w.printed(deployRecipe, releaseJob), "v1.2.3", "-wait-healthy=20s broken", 1))
	shortest := w.send(&l, 0.7, 10*time.Second)
	for !strings.Contains(w.ci.read("/root/job.out"), "\nstatus ") && time.Since(began) < jobTimeout {
		shortest = min(shortest, w.send(&l, 0.3, 2*time.Second))
	}
	w.awaitJob(2, `unhealthy +web\d .*status 500.*reverted to v1`)
	testutil.Want(t, "servers in the shortest list in the release", shortest, len(w.webs)-1)
	t.Logf("%s; the release:\n%s", l.result(), w.ci.read("/root/job.out"))
	testutil.Require(t, l.firstErr)
	for _, h := range w.webs {
		h.expect("readlink /srv/current", 0, "/v1\n")
	}
	w.awaitLists(w.webs...)

	// nginx keeps redirecting. The limit is the promise of the manual for a crash, including the
	// time between two writes.
	w.webs[1].sh(`kill -KILL -"$(cat /run/shop.pid)"`)
	crashedAt := time.Now()
	w.awaitLists(w.webs[0], w.webs[2])
	took := time.Since(crashedAt)
	t.Logf("the crashed server has left both lists after %.1f s", took.Seconds())
	if limit := 9 * time.Second; took > limit {
		t.Errorf("the crashed server has left after %v, want at most %v", took, limit)
	}
}
