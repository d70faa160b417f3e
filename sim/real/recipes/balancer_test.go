//go:build real

package recipes

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

var (
	outFlag  = regexp.MustCompile(`-out=([^\s"]+)`)
	hostPort = regexp.MustCompile(`[\d.]+:\d+`)
)

// canConfirm is what quickDoctor prints on a load balancer whose tag is right.
const quickDoctor, canConfirm = "serf doctor -quick", "can confirm drains"

// balancer is a host with nginx, HAProxy, Caddy or Traefik, whose list of servers is rendered.
type balancer struct {
	*host
	program  string // in lower case
	commands string // of its recipe
	unit     string // of serf render
	list     string // the path of the rendered file
}

// newBalancer creates a host with the files of a recipe. As after the installation of its package,
// the load balancer still runs with the default configuration. Traefik has no package.
func (s *site) newBalancer(name, recipe string) *balancer {
	s.Helper()
	program := strings.ToLower(recipe)
	b := &balancer{
		host:     s.newHost(name),
		program:  program,
		commands: s.commands(recipe),
		unit:     "serf-render@" + program,
		list:     outFlag.FindStringSubmatch(s.printed(recipe, "ARGS="))[1],
	}
	b.runsCaddy = recipe == caddyRecipe
	if recipe == caddyRecipe || recipe == traefikRecipe {
		b.provide(program)
	}
	if recipe != traefikRecipe {
		b.sh("systemctl start " + program)
	}
	s.install(recipe, b.host)
	s.Cleanup(func() {
		if s.Failed() {
			s.Logf("%s on %s:\n%s", b.unit, name, b.read(b.logPath()))
		}
	})
	return b
}

// enable completes the recipe. A server must have been announced.
func (b *balancer) enable() {
	b.t.Helper()
	if b.program == "traefik" { // it needs no reload
		b.sh("systemctl start traefik\n" + b.commands)
		return
	}
	b.sh(b.commands)
	b.awaitRenderLog("render: reloaded")
	if b.runsCaddy {
		// The clients send too few requests to notice reliably that this setting is missing.
		b.expect("sysctl -n net.ipv4.tcp_migrate_req", 0, "^1\n$")
	}
}

func (b *balancer) logPath() string { return "/run/" + b.unit + ".log" }

// awaitRenderLog waits until the log of serf render since its last start matches a pattern.
func (b *balancer) awaitRenderLog(pattern string) {
	b.t.Helper()
	testutil.Eventually(b.t, b.unit+" logs "+pattern, func() bool {
		return regexp.MustCompile(pattern).MatchString(b.read(b.logPath()))
	})
}

// awaitList waits until the rendered file has exactly these servers, in this order.
func (b *balancer) awaitList(webs ...*host) {
	b.t.Helper()
	var want []string
	for _, h := range webs {
		want = append(want, h.Host.Addr+":"+h.port)
	}
	process.Eventually(b.t, b.Node+": "+b.list, func() error {
		if got := hostPort.FindAllString(b.read(b.list), -1); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// startHAProxy starts all agents, and HAProxy on a new host with requests for three web servers.
func (s *site) startHAProxy(webs []*host) (*balancer, *traffic) {
	s.Helper()
	lb := s.newBalancer("lb", haproxyRecipe)
	s.start(webs)
	lb.enable()
	return lb, s.startTraffic(lb.host, allServers)
}

// A load balancer uses the announced port, and needs no agent in order to start.
func testBalancer(s *site) {
	webs, lb := s.newWebServers(2), s.newBalancer("lb", s.heading)
	s.start(webs)
	webs[1].sh("sed -i s/80/8080/ /etc/nginx/sites-available/default; service nginx reload; serf tags -set port_http=8080")
	lb.await("serf members", "port_http=8080")
	lb.enable()
	lb.await(quickDoctor, canConfirm)
	tr := s.startTraffic(lb.host, "web1 web2")
	webs[0].setHealthy(false)
	tr.awaitServers("web2")

	tr.stop()
	lb.Kill()
	lb.sh("systemctl restart " + strings.ToLower(s.heading))
	s.startTraffic(lb.host, "web2")
}

func testNginx(s *site) {
	webs, lb := s.newWebServers(3), s.newBalancer("lb", s.heading)
	s.start(webs)
	lb.sh("serf tags -set 'port_http=80; include /etc/passwd'")
	lb.enable()
	lb.awaitList(webs...)
	tr := s.startTraffic(lb.host, allServers)

	// The reload of a second list hangs while the first list follows a drain.
	lb.write("/etc/serf/render/second.conf",
		`ARGS="-template=/etc/serf/render/nginx.tmpl -check=http=/healthz -out=/root/second -reload='sleep 999'"`)
	lb.sh("systemctl enable --now serf-render@second")
	const hungReload = "pgrep -xf 'sleep 999'"
	lb.await(hungReload, `\d`)
	pid := lb.sh(hungReload)
	webs[2].sh("serf tags -set drain_http=disk")
	tr.awaitServers("web1 web2")
	lb.expect(hungReload, 0, "^"+pid+"$")

	lb.sh("cat /dev/zero >/var/tmp/large || true")
	webs[1].sh("serf tags -set drain_http=disk")
	lb.awaitRenderLog("cannot write .*no space left")
	lb.awaitList(webs[0], webs[1])
	lb.sh("rm /var/tmp/large")
	tr.awaitServers("web1")

	// The reload command succeeds, but nginx then finds that the agent has this port.
	lb.write("/etc/nginx/conf.d/clash.conf", "server { listen "+lb.RPC+"; }")
	webs[1].sh("serf tags -delete drain_http")
	webs[0].sh("serf tags -set drain_http=disk")
	lb.awaitRenderLog("did not start a new child")
	tr.awaitServers("web1")
	lb.sh("rm /etc/nginx/conf.d/clash.conf")
	tr.awaitServers("web2")
	// Until this load is confirmed, a typo would restore the list before it.
	lb.awaitRenderLog("this earlier problem is resolved: cannot reload.*did not start a new child")

	checkRejectedTemplate(lb, tr)
}

// checkRejectedTemplate follows "Change the template" with a result that nginx rejects. Only web2
// is listed.
func checkRejectedTemplate(lb *balancer, tr *traffic) {
	lb.t.Helper()
	const template = "/etc/serf/render/nginx.tmpl"
	page, err := os.ReadFile("../../../docs/reference/render.md")
	testutil.Require(lb.t, err)
	step := regexp.MustCompile("To apply the template, run\\s`(.+?)`").FindStringSubmatch(string(page))
	if step == nil {
		lb.t.Fatal("the page has no command that applies a template")
	}
	reload := step[1]

	correct := lb.read(template)
	lb.write(template, strings.Replace(correct, "server {{", "srever {{", 1))
	lb.sh(reload)
	lb.awaitRenderLog(`cannot reload.*unknown directive.*the previous file was restored`)
	lb.await("nginx -t 2>&1", "test is successful")
	tr.awaitServers("web2")

	lb.write(template, correct)
	lb.sh(reload)
	lb.awaitRenderLog(`this earlier problem is resolved: cannot reload.*unknown directive`)
}

// The template names an application that no server has yet.
func testSecondApplicationInNginx(s *site) {
	webs, lb := s.newWebServers(3), s.newBalancer("lb", nginxRecipe)
	s.start(webs)
	lb.enable()
	tr := s.startTraffic(lb.host, allServers)
	lb.appendTo("/etc/serf/render/nginx.tmpl", s.printed(secondSection, "upstream api"))
	lb.sh(s.printed(secondSection, "sed"))
	const status = "curl -s -o /dev/null -w '%{http_code}' 127.0.0.1:8080"
	lb.await(status, "^502$")
	lb.await(quickDoctor, `does not list any servers for the service "api"`)
	webs[2].sh("serf tags -set drain_http=disk")
	tr.awaitServers("web1 web2")
	webs[0].sh("serf tags -set port_api=80")
	lb.await(status, "^200$")
}

func testCaddyImportsADirectory(s *site) {
	webs, lb := s.newWebServers(2), s.newBalancer("lb", caddyRecipe)
	lb.sh("cd /etc/caddy; mkdir up.d; sed -i 's|import web.servers|import up.d/*|' Caddyfile")
	lb.sh("sed -i 's|/web.servers|/up.d/web|' /etc/serf/render/caddy.conf")
	s.start(webs)
	lb.enable()
	tr := s.startTraffic(lb.host, "web1 web2")
	webs[1].sh("serf tags -set drain_http=disk")
	tr.awaitServers("web1")
	tr.stop()
	lb.sh("systemctl restart caddy")
	s.startTraffic(lb.host, "web1")
}

func testHAProxyByDNS(s *site) {
	webs, lb := s.newWebServers(3), s.newHost("lb")
	s.blocks = append(s.blocks, readPage(s.T, "../../../docs/internals/rare-cases.md")...)
	lb.write("/etc/serf/dns.json", `{"dns_addr": "127.0.0.1:7353"}`)
	s.install(s.heading, lb)
	s.start(webs)
	lb.sh("systemctl start haproxy")
	tr := s.startTraffic(lb, allServers)
	webs[2].sh("serf tags -set drain_http=disk")
	tr.awaitServers("web1 web2")
	lb.Kill()
	webs[1].sh(`sed -i 's|root|location = /healthz { return 503; } &|' /etc/nginx/sites-available/default; service nginx reload`)
	tr.awaitServers("web1")
}
