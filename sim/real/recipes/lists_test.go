//go:build real

package recipes

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestPackagedTemplatesAreThoseOfThePage(t *testing.T) {
	printed, packaged := map[string]string{}, map[string]string{}
	for _, b := range readPages(t) {
		if filepath.Ext(b.path) == ".tmpl" && !b.appended && b.after == "" {
			printed[filepath.Base(b.path)] = b.text
		}
	}
	files, err := os.ReadDir(distDir + "render")
	testutil.Require(t, err)
	for _, f := range files {
		text, err := os.ReadFile(distDir + "render/" + f.Name())
		testutil.Require(t, err)
		packaged[f.Name()] = string(text)
	}
	if !maps.Equal(printed, packaged) {
		t.Errorf("the page has\n%q\nand the package has\n%q", printed, packaged)
	}
}

// exactly returns a pattern that matches only the formatted text.
func exactly(format string, args ...any) string {
	return "^" + regexp.QuoteMeta(fmt.Sprintf(format, args...)) + "$"
}

func testPreview(s *site) {
	s.blocks = append(s.blocks, readPage(s.T, "../../../docs/reference/render.md")...)
	webs, lb := s.newWebServers(3), s.newHost("lb")
	s.start(webs)
	asOnThePage := strings.NewReplacer(webs[0].Host.Addr, "10.0.0.1", webs[1].Host.Addr, "10.0.0.2", webs[2].Host.Addr, "10.0.0.3")
	for _, recipe := range []string{nginxRecipe, haproxyRecipe, caddyRecipe, traefikRecipe} {
		i := slices.IndexFunc(s.blocks, func(b block) bool { return b.heading == recipe && filepath.Ext(b.path) == ".tmpl" })
		name, want := filepath.Base(s.blocks[i].path), s.blocks[i].output
		lb.write(s.blocks[i].path, s.blocks[i].text)
		got := asOnThePage.Replace(lb.sh(strings.Replace(s.printed(s.heading, "serf render"), "nginx.tmpl", name, 1)))
		if want == "" || !strings.Contains(got, want) {
			s.Errorf("%s gives\n%sand the page has\n%s", name, got, want)
		}
	}
}

// Traefik is not a Debian package, so this test does without it.
func testTraefikFile(s *site) {
	const (
		file  = "cat /etc/traefik/dynamic/web.toml"
		entry = "[[http.services.web.loadBalancer.servers]]\nurl = \"http://%s:80\"\n"
	)
	webs, lb := s.newWebServers(2), s.newHost("lb")
	s.install(s.heading, lb)
	s.start(webs)
	lb.sh(s.commands(s.heading))
	lb.await(file, exactly(entry+entry, webs[0].Host.Addr, webs[1].Host.Addr))
	lb.await(quickDoctor, canConfirm)
	webs[0].sh("serf tags -set drain_http=disk")
	lb.await(file, exactly(entry, webs[1].Host.Addr))
}

func testTraefik(s *site) {
	if _, err := exec.LookPath("traefik"); err != nil {
		s.Skip(err)
	}
	webs, lb := s.newWebServers(3), s.newBalancer("lb", traefikRecipe)
	s.start(webs)
	lb.enable()
	tr := s.startTraffic(lb.host, allServers)
	webs[2].sh("serf tags -set drain_http=disk")
	tr.awaitServers("web1 web2")
	webs[2].sh("service nginx stop")
	webs[1].setHealthy(false)
	tr.awaitServers("web1")
	webs[1].setHealthy(true)
	tr.awaitServers("web1 web2")
}

func testOtherLists(s *site) {
	const (
		// versions asks each cache in the list, as a client would.
		versions = `while IFS=: read -r ip port; do
			printf 'version\r\nquit\r\n' | curl -sS -m 10 telnet://$ip:$port
		done </etc/memcached.servers | grep -c ^VERSION`
		caches = "cat /etc/memcached.servers"
		lookUp = "dig +short @127.0.0.1 web2.cluster.internal"
		nodes  = "cat /etc/munin/munin-conf.d/serf.conf"
		node   = "[%s]\n  address [%s]\n  use_node_name yes\n"
	)
	webs, app := s.newWebServers(2), s.newHost("app_1")
	first, second := webs[0].Host.Addr, webs[1].Host.Addr
	s.install(s.heading, app)
	for _, h := range webs {
		h.write("/etc/serf/web.json", `{"checks": ["http=/healthz", "memcached=tcp"]}`)
	}
	s.start(webs)
	for _, h := range webs {
		h.sh("systemctl start memcached; serf tags -set port_memcached=11211")
	}
	app.await("serf members | grep -c port_memcached", "^2\n$")
	app.write("/etc/dnsmasq.conf", "no-resolv\naddn-hosts=/etc/hosts.serf\n")
	app.sh("mkdir -p /etc/munin/munin-conf.d; systemctl start dnsmasq")
	app.sh(s.printed(s.heading, "systemctl"))
	app.await(caches, exactly("%s:11211\n%s:11211\n", first, second))
	app.await(versions, "^2\n$")
	webs[0].sh("systemctl stop memcached")
	app.await(caches, exactly("%s:11211\n", second))
	webs[0].sh("systemctl start memcached")
	app.await(versions, "^2\n$")

	// A host that has died is no longer a cache, but keeps its name and its graphs.
	webs[1].destroy()
	app.await(caches, exactly("%s:11211\n", first))
	app.await(lookUp, exactly("%s\n", second))
	app.await(nodes, exactly(node+node+node, "other;app-1", app.Host.Addr, "web;web1", first, "web;web2", second))

	app.sh("serf force-leave web2")
	app.await(lookUp, "^$")
	app.await(nodes, exactly(node+node, "other;app-1", app.Host.Addr, "web;web1", first))
}
