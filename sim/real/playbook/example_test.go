//go:build real

package playbook

import (
	"strings"
	"testing"
)

const siteFile = "/etc/nginx/sites-enabled/zz-serf.conf"

// setUpExample takes the first three steps of the guide, and returns the output of the playbook.
func (s *site) setUpExample(flags string) string {
	s.t.Helper()
	s.describeExample()
	return s.local(s.setUpCommands() + " " + flags)
}

func (s *site) setUpCommands() string {
	return strings.TrimSpace(s.block("ansible.md", "### 3. Set up the hosts"))
}

// describeExample takes the first two steps of the guide.
func (s *site) describeExample() {
	s.t.Helper()
	s.on(strings.Join(s.hosts, " "), "systemctl disable nginx")
	s.put("lb1", "/root/server.js", s.local(`cat "$REPO/sim/real/playbook/testdata/server.js"`))
	s.on("lb1", `cd /root; for v in v1 v2; do echo $v >version; tar -czf /opt/$v.tar.gz server.js version; done
		systemd-run --unit=archives /usr/bin/python3 -m http.server --directory /opt 81`)
	// "make check-playbook" has already built the package.
	s.local(`rm inventory.yml; make() { test "$*" = deb; cp "$REPO/bin/serf" bin; }
		` + s.block("ansible.md", "### 1. Describe the site"))
	s.edit("https://releases.example.com", "http://lb1:81")
	s.local(s.block("ansible.md", "### 2. Create a key"))
}

// releaseFirstVersion takes the last step of the guide.
func (s *site) releaseFirstVersion() {
	s.t.Helper()
	// The tunnel would keep a pipe open.
	err := s.command("exec >release.log 2>&1\n" + s.block("ansible.md", "### 4. Release the first version")).Run()
	s.wants(s.local("cat release.log"), "Serving now: v1 on web1, web2")
	s.must(err)
	s.wantsPage("lb1", "v1")
}

// release runs the guide's command with another version or flags, through the open tunnel.
func (s *site) release(arguments string) (string, error) {
	_, command, _ := strings.Cut(s.block("ansible.md", "### 4. Release the first version"), "\n")
	output, err := s.command(strings.Replace(command, " v1", " "+arguments, 1)).CombinedOutput()
	return string(output), err
}

func (s *site) mustRelease(arguments string) string {
	s.t.Helper()
	output, err := s.release(arguments)
	if err != nil {
		s.t.Fatalf("release %s: %v\n%s", arguments, err, output)
	}
	return output
}

// releaseAndRollBack releases v2, and runs the printed rollback as a user who has only bin/serf.
func (s *site) releaseAndRollBack() {
	s.t.Helper()
	var output string
	s.losesNoRequest(func() { output = s.mustRelease("v2") })
	s.wantsPage("lb1", "v2")
	_, rest, _ := strings.Cut(output, "To roll back: ")
	command, _, _ := strings.Cut(rest, "\n")
	s.losesNoRequest(func() { s.wants(s.local("serf() { exit 127; }; "+command), "Serving now: v1 on web1, web2") })
	s.wantsPage("lb1", "v1")
}

// wantsPage waits until a load balancer serves a version under the name of the example's site.
func (s *site) wantsPage(balancer, version string) {
	s.t.Helper()
	s.await(balancer, "curl -s -m 60 -H 'Host: www.example.com' http://127.0.0.1/ | grep -x "+version)
}

// keepsUnits requires that an action neither starts nor stops the application or nginx.
func (s *site) keepsUnits(hosts string, action func()) {
	s.t.Helper()
	const state = "hostname; systemctl show -p Id,InvocationID,ActiveState shop nginx"
	before := s.on(hosts, state)
	action()
	if after := s.on(hosts, state); after != before {
		s.t.Errorf("the units have changed from\n%s\nto\n%s", before, after)
	}
}

func TestExampleFollowsItsFiles(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.setUpExample("")
	s.releaseFirstVersion()
	const all = "lb1 web1 web2"
	s.step("typos in the settings of the install script", func(s *site) {
		s.edit("UNIT=shop", "UNTI=shop")
		s.rejects("", "/etc/serf/apps/http.conf, line 4: unknown setting UNTI")
		s.edit("UNTI=shop", "UNIT=shpo")
		s.rejects("", "is shpo.service, which would be missing on the host")
		s.edit("UNIT=shpo", "UNIT=shop")
	})
	s.step("HTTPS", func(s *site) {
		s.local(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=www.example.com \
			-keyout key.pem -out crt.pem; cat crt.pem key.pem >site.pem`)
		for line := range strings.Lines(s.block("ansible.md", "## HTTPS")) {
			s.editFile("nginx.tmpl", "# "+strings.TrimSpace(line), strings.TrimSpace(line))
		}
		entry := s.block("ansible.md", "before this line")
		s.edit("# "+entry, entry)
		s.keepsUnits(all, func() { s.losesNoRequest(func() { s.play("") }) })
		s.wants(s.local("curl -s --noproxy '*' --cacert crt.pem --connect-to ::lb1: https://www.example.com/"), "v1")

		s.edit(entry, "# "+entry)
		s.rejects("", "/etc/ssl/site.pem was removed from serf_files, but serf-render@nginx.service needs it")
		s.edit("# "+entry, entry)
	})
	s.step("a wrong certificate", func(s *site) {
		for _, mistake := range []struct{ printKey, flags string }{
			{"true", "--check"},
			{"openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-256", "--diff -vvv"},
			{"openssl genpkey -algorithm rsa", ""},
			{"openssl pkey -in key.pem -aes256 -passout pass:phrase", ""},
		} {
			s.local("{ cat crt.pem; " + mistake.printKey + "; } >site.pem")
			s.rejects(mistake.flags, "No host was changed", "/etc/ssl/site.pem in serf_files", "status 1", "load_cert_chain")
		}
		s.wantsSecret("PRIVATE KEY")
		s.on("lb1", "nginx -t")
	})
	s.step("a renewed certificate", func(s *site) {
		s.local(`openssl req -x509 -key key.pem -subj /CN=www.example.com -out crt.pem; cat crt.pem key.pem >site.pem`)
		s.play("")
		s.wants(s.local("curl -s --noproxy '*' --cacert crt.pem --connect-to ::lb1: https://www.example.com/"), "v1")
	})
	s.step("a wrong argument in the unit", func(s *site) {
		s.editFile("shop.service", "node server.js", "node sever.js")
		s.keepsUnits(all, func() { s.wants(s.play(""), "release the wanted version again") })
		if output, err := s.release("-wait-healthy=10s v1"); err == nil {
			s.t.Errorf("the release has succeeded:\n%s", output)
		}
		s.wantsPage("lb1", "v1")
		s.editFile("shop.service", "node sever.js", "node server.js --new")
		s.play("")
		s.mustRelease("v1")
		s.on("web1 web2", "grep -a -e --new /proc/$(systemctl show -P MainPID shop)/cmdline")
	})
	s.step("release and roll back", (*site).releaseAndRollBack)
	s.step("only the enabled units start again", func(s *site) {
		const restart = `units=$(cd /etc/systemd/system/multi-user.target.wants; ls -d serf* shop* nginx* 2>/dev/null || true)
			systemctl stop serf 'serf-render@*' 'shop*' nginx; systemctl start $units`
		s.on(all, restart)
		s.wantsPage("lb1", "v1")
	})
}

func TestGuideRejectsATypoBeforeTheFirstRelease(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.describeExample()
	// This line has no effect while the list is empty.
	s.editFile("nginx.tmpl", "max_fails=0;", "max_fail=0;")
	output, err := s.command(s.setUpCommands()).CombinedOutput()
	if err == nil {
		t.Error("the run has succeeded")
	}
	s.wants(string(output), "nginx rejects the template for serf-render@nginx.service", "invalid parameter 'max_fail=0'")
	s.on("lb1", "test ! -e "+siteFile+"; systemctl restart nginx")
}

func TestExampleSparesOtherSites(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2", "lb2")
	s.setUpExample("")
	s.releaseFirstVersion()
	s.put("lb2", "/etc/nginx/sites-available/default", `upstream web { server 127.0.0.1:9; }
		server { listen 80; location / { return 200 first; } location /admin { deny all; } }
		server { listen 80; server_name blog.example.com; return 200 blog; }`)
	s.on("lb2", "systemctl start nginx")
	s.edit("lb1:", "lb1:\n        lb2:")
	const good, bad = "client_max_body_size 100m;", "client_max_bodysize 100m;"
	s.step("nginx rejects the template on a new load balancer", func(s *site) {
		s.editFile("nginx.tmpl", good, bad)
		s.keeps("lb1", func() { s.fails("", "did not load its new list", "certificates", "journalctl -u nginx") })
		s.wants(s.on("lb2", "journalctl -u nginx"), "client_max_bodysize")
		s.on("lb2", "systemctl stop serf-render@nginx nginx; systemctl start serf-render@nginx nginx")
		s.editFile("nginx.tmpl", bad, good)
		s.keepsUnits("lb1 lb2", func() { s.losesNoRequest(func() { s.play("") }) })
		s.wantsPage("lb2", "v1")
		s.wants(s.on("lb2", "curl -s -H 'Host: blog.example.com' 127.0.0.1; curl -s 127.0.0.1; curl -s 127.0.0.1/admin"),
			"blogfirst", "403 Forbidden")
	})
	s.step("nginx rejects a changed template", func(s *site) {
		s.editFile("nginx.tmpl", good, bad)
		s.keeps("lb2", func() { s.losesNoRequest(func() { s.fails("", "did not load its new list") }) })
		s.editFile("nginx.tmpl", bad, good)
		s.play("")
		s.on("lb1 lb2", "nginx -t")
	})
	s.step("serf render rejects a changed template", func(s *site) {
		s.editFile("nginx.tmpl", ".HostPort", ".Hostport")
		s.keeps("lb2", func() { s.fails("", "serf-render@nginx.service failed to start") })
		s.editFile("nginx.tmpl", ".Hostport", ".HostPort")
		s.play("")
		s.mustRelease("v2")
	})
	s.step("a stopped serf render stays stopped", func(s *site) {
		s.on("lb2", "systemctl stop serf-render@nginx")
		s.editFile("nginx.tmpl", "100m", "200m")
		s.wants(s.play(""), "serf-render@nginx.service is not running")
		s.on("lb1", "grep 200m "+siteFile)
		s.on("lb2", "! systemctl is-active serf-render@nginx")
	})
}
