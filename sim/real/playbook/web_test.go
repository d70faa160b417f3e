//go:build real

package playbook

import (
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
)

const release = "serf release -identity=/root/ci.key -service=http "

// setUpStaticSite releases static files on web1 and web2, behind the manual's nginx on lb1. The
// inventory has no serf_units.
func (s *site) setUpStaticSite(inventory string) {
	s.put("web1 web2", "/etc/nginx/sites-available/default", "server { listen 80; root /srv/current; }")
	s.on("lb1", `cd /var/www/html; touch healthz
		for v in v1 v2; do echo $v >index.html; tar -czf $v.tar.gz index.html healthz; done`)
	s.put("lb1", "/etc/nginx/conf.d/archives.conf", "server { listen 81; root /var/www/html; }")
	s.on("lb1 web1 web2", "systemctl start nginx")
	s.write("allowed_signers", s.on("lb1", "cd /root; "+s.block("deploy.md", "### 1. Create a key")))
	s.write("inventory.yml", inventory)
	s.edit("https://releases.example.com", "http://lb1:81")
	s.play("")
	s.on("lb1", release+"v1")

	for _, path := range []string{"/etc/serf/render/nginx.tmpl", "/etc/serf/render/nginx.conf", "/etc/nginx/sites-available/default"} {
		s.put("lb1", path, s.block("load-balancers.md", "`"+path+"`:"))
	}
	s.on("lb1", "systemctl enable --now serf-render@nginx; serf tags -set lists_http=upstream.conf")
	s.await("lb1", "grep 10.0.0.4 /etc/nginx/conf.d/upstream.conf")
}

// losesNoRequest sends requests to lb1 during an action. Each request has its own connection, so
// none meets the idle connections that a reload closes.
func (s *site) losesNoRequest(action func()) {
	s.write("visiting", "")
	output, wait := s.start(`while [ -e visiting ]; do
		curl -sS --noproxy '*' -m 60 --rate 20/s -H 'Connection: close' -H 'Host: www.example.com' \
			'http://lb1/?[1-40]' || true; done`)
	action()
	s.local("rm visiting")
	s.must(wait())
	served := 0
	for line := range strings.Lines(output.String()) {
		if line != "v1\n" && line != "v2\n" {
			s.t.Fatalf("after %d requests: %s", served, line)
		}
		served++
	}
	if served == 0 {
		s.t.Error("no request was sent")
	}
	s.t.Logf("%d requests, none lost", served)
}

func TestSiteKeepsServing(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.setUpStaticSite(s.local(`cat "$REPO/sim/real/playbook/testdata/static-site.yml"`))
	const all = "lb1 web1 web2"
	s.step("upgrade", func(s *site) {
		s.local("cp bin/*.deb old.deb")
		s.newVersion()
		s.losesNoRequest(func() { s.play("") })
		s.on(all, "serf info | grep 'build = 99.0.0'")
		s.keeps(all, func() { s.play("") })
	})
	s.step("package without the install script", func(s *site) {
		s.repack("0.10.0", "rm usr/lib/serf/install-archive")
		s.rejects("", "web1, web2: serf_package does not contain /usr/lib/serf/install-archive")
	})
	s.step("downgrade during a release", func(s *site) {
		s.local("cp old.deb bin/*.deb")
		// The handler waits for this lock, so the release lasts until the unit stops.
		s.on("web2", "systemd-run --unit=hold flock /var/lib/serf/http.lock sleep infinity")
		_, released := s.start("on/lb1 " + release + "v2")
		s.await("lb1", "serf release -service=http -list | grep installing")
		var played func() error
		s.keeps("lb1", func() {
			var output *process.Output
			output, played = s.start(s.playbook(""))
			if !process.Poll(runTimeout, time.Second, func() bool { return strings.Count(output.String(), "RETRYING") > 1 }) {
				s.t.Fatalf("the run does not wait:\n%s", output)
			}
		})
		s.on("web2", "systemctl stop hold")
		s.must(released())
		s.must(played())
		s.lacks(s.on(all, "serf info"), "99.0.0")
	})
	s.step("replace the signer", func(s *site) {
		s.write("allowed_signers", s.on("lb1", "cd /root; rm ci.key; "+s.block("deploy.md", "### 1. Create a key")))
		s.wants(s.play(""), "release that version again", "this run adds a signer")
		s.on("lb1", release+"v2")
	})
	s.step("lose the drop-in", func(s *site) {
		s.edit("User=root", "Nice=1")
		s.rejects("", "install-archive needs root")
		s.edit("Nice=1", "User=root")
	})
	s.step("lock serf render out", func(s *site) {
		s.write("host_vars/lb1.yml", "serf_settings: {rpc_addr: '127.0.0.1:7000'}")
		s.on("lb1", "serf tags -delete lists_http; systemctl stop serf")
		s.fails("", "unit can no longer reach the agent")
		s.on("lb1", "echo SERF_RPC_ADDR=127.0.0.1:7000 >>/etc/serf/render/nginx.conf; systemctl restart serf-render@nginx")
		s.play("")
	})
}
