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

// If a cache left the list while its agent restarts, clients would store its items on other caches
// meanwhile, and would read the old ones afterwards.
func testPeerLists(s *site) {
	const (
		// versions asks each cache in the list, as a client would.
		versions = `while IFS=: read -r ip port; do
			printf 'version\r\nquit\r\n' | curl -sS -m 10 telnet://$ip:$port
		done </etc/memcached.servers | grep -c ^VERSION`
		caches = "cat /etc/memcached.servers"
		lookUp = "dig +short @127.0.0.1 web2.cluster.internal"
		files  = "/etc/memcached.servers /etc/hosts.serf"
		// state shows both lists, and how often each was written.
		state = "cat " + files + "; grep -c 'render: wrote' /run/serf-render@*.log"
	)
	webs, app := s.newWebServers(2), s.newHost("app")
	first, second := webs[0].Host.Addr, webs[1].Host.Addr
	s.install(cacheRecipe, app)
	s.install(hostNamesRecipe, app)
	// The recipe needs no check, but must work with one, which renames the tag of a dead cache.
	webs[0].write("/etc/serf/web.json", `{"checks": ["http=/healthz", "memcached=tcp"]}`)
	s.start(webs)
	for _, h := range webs {
		h.sh("systemctl start memcached; " + s.advice("peer-lists.md", "serf tags -set port_memcached.*?"))
	}
	app.await("serf members | grep -c port_memcached", "^2\n$")
	app.write("/etc/dnsmasq.conf", "no-resolv\naddn-hosts=/etc/hosts.serf\n")
	app.sh("systemctl start dnsmasq\n" + s.commands(cacheRecipe) + s.commands(hostNamesRecipe))
	app.await(caches, exactly("%s:11211\n%s:11211\n", first, second))
	app.await(versions, "^2\n$")
	app.await(lookUp, exactly("%s\n", second))

	// This only waits until each file is due for a write, so that a change would not be held back.
	app.await("find "+files+" ! -newermt '10 seconds ago' | wc -l", "^2\n$")
	before := app.sh(state)
	for _, h := range webs {
		h.leave()
		app.await("serf members -status=left", h.Node)
		h.MustStart(s, "-join="+app.Bind)
		app.await("serf members -strict -status=alive | grep -c port_memcached", "^2\n$")
	}
	app.leave()
	app.await("cat /run/serf-render@memcached.log", "cannot get the members")
	app.MustStart(s, "-join="+webs[0].Bind)
	app.await("cat /run/serf-render@memcached.log", "this earlier problem is resolved: ")
	testutil.Want(s, "the lists after a rolling restart", app.sh(state), before)

	webs[0].sh("systemctl stop memcached")
	app.await("serf members", "down_memcached")
	webs[1].destroy()
	app.await("serf members -status=failed", "web2")
	testutil.Want(s, "the lists after both caches have died", app.sh(state), before)

	app.sh("serf force-leave -prune web2")
	app.await(caches, exactly("%s:11211\n", first))
	app.await(lookUp, "^$")
}
