//go:build real

package dist

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// packCheckout returns a tar file with the part of the source that "make install" needs.
func packCheckout(t *testing.T) string {
	t.Helper()
	checkout := filepath.Join(t.TempDir(), "checkout.tar")
	if out, err := exec.Command("tar", "-C", "../../..", "-cf", checkout,
		"Makefile", "LICENSE", "README.md", "CHANGELOG.md", "SECURITY.md",
		"docs", "cmd/serf/dist", "bin/serf").CombinedOutput(); err != nil {
		t.Fatalf("packing the checkout: %v\n%s", err, out)
	}
	return checkout
}

// TestManualStartsClusterAfterEachInstallation follows install.md on hosts that never had serf.
func TestManualStartsClusterAfterEachInstallation(t *testing.T) {
	const page = "../../../docs/install.md"
	steps := testutil.ManualExample(t, page, "serf keygen") +
		"cat >/etc/serf/serf.json <<END\n" + testutil.ManualExample(t, page, "{\n") + "END\n" +
		"cat >/etc/serf/seeds <<END\n" + testutil.ManualExample(t, page, "10.0.0.2\n") + "END\n" +
		`echo '{"event_handlers": ["query:uptime=uptime", "query:user=id -un"]}' >/etc/serf/test.json` + "\n" +
		testutil.ManualExample(t, page, "sudo install")
	const deploy = "../../../docs/deploy.md"
	runAsRoot := "mkdir -p /etc/systemd/system/serf.service.d\ncat >/etc/systemd/system/serf.service.d/root.conf <<END\n" +
		testutil.ManualExample(t, deploy, "[Service]") + "END\n" + testutil.ManualExample(t, deploy, "systemctl daemon-reload")
	steps = strings.NewReplacer("sudo ", "", "10.0.0.2\n10.0.0.3", "10.0.0.1:7947").Replace(steps)
	for _, tt := range []struct{ name, prefix, install string }{
		{"package", "/usr", install},
		{"archive", "/usr/local", "cmd/serf/dist/stage bin/serf archive; archive/install.sh"},
		{"source", "/usr/local", "make install PREFIX=/usr/local"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t)
			h.run("dpkg --purge serf; userdel _serf || ! id _serf; rm -rf /etc/serf /var/lib/serf")
			h.run("mkdir /root/checkout; cd /root/checkout; tar -x; "+tt.install+"; rm -r /root/checkout", packCheckout(t))
			h.wants(h.run("stat -c '%n %U:%G %a' /etc/serf /var/lib/serf"),
				"/etc/serf root:_serf 750", "/var/lib/serf _serf:_serf 750")

			const path = "PATH=/usr/local/bin:$PATH; cd /root; "
			h.run(path + steps)
			h.run(path + `systemd-run --quiet --unit=other "$(command -v serf)" agent -node=other -bind=10.0.0.1:7947 \
				-rpc-addr=127.0.0.2 -encrypt-file=/etc/serf/gossip.key -event-handler=query:uptime=uptime`)
			h.waitFor(path + "serf members -status=alive | grep other")
			h.wants(h.run(path+"serf run -all uptime"), "load average", "2 ok")

			h.run(path + `serf tags -set port_http=80
				echo ARGS=-template=` + tt.prefix + `/share/serf/render/nginx.tmpl -check=http=none -out=/root/list >/etc/serf/render/web.conf
				systemctl enable --now serf-render@web`)
			h.waitFor("grep 10.0.0.1:80 /root/list")
			h.run("rm -f /bin/kill; systemctl reload serf serf-render@web") // as without procps
			h.waitFor("journalctl --unit=serf | grep 'Reloading configuration'")

			// The agent keeps its tags when it becomes root for deploys.
			h.run(runAsRoot)
			h.wants(h.run(path+`serf run -node="$(hostname)" user; serf tags -list`), "root", "port_http=80")

			h.wants(h.run("touch /etc/serf/apps/http.conf; ! echo v1 | "+tt.prefix+"/lib/serf/install-archive http"),
				"/etc/serf/apps/http.conf: ARCHIVE is missing")

			// The files that the unit and the manual name exist, except the one for macOS.
			h.run(strings.ReplaceAll(`
				grep -ohE '/usr(/local)?/(lib|share|share/doc)/serf/[a-z./-]*[a-z]' PREFIX/share/doc/serf/*.md \
					PREFIX/lib/systemd/system/serf.service | grep -v serf.plist >/root/named
				xargs ls </root/named`, "PREFIX", tt.prefix))

			h.run(strings.ReplaceAll(testutil.ManualExample(t, "../../../docs/reference/install.md", "sudo systemctl stop"), "sudo ", ""))
			h.run(`test -z "$(find /etc/systemd -name 'serf*.service'; systemctl list-units --no-legend --state=active 'serf*.service')"`)
		})
	}
}

func TestSudoFindsTheProgramAfterTheMoveToUsr(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run(`dpkg --purge serf; cd /root; tar -x; cmd/serf/dist/stage bin/serf archive; archive/install.sh
		echo "127.0.0.1 $(uname -n)" >>/etc/hosts # for sudo
		echo 'Defaults secure_path=/usr/sbin:/usr/bin' >/etc/sudoers.d/path
		echo '{"node_name": "web1"}' >/etc/serf/serf.json; systemctl enable --now serf`, packCheckout(t))
	h.wants(h.run("! sudo serf members"), "command not found")
	h.run("cd /root/archive\n" + testutil.ManualExample(t, "../../../docs/reference/install.md", "sudo ./install.sh uninstall"))
	h.run("systemctl restart serf; systemctl is-enabled serf; sudo serf members | grep web1")
}

// The installed program needs neither root nor the checkout.
func TestMakeInstallWorksInAHomeDirectory(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run(`cat >/opt/serf/checkout.tar; dpkg --purge serf; useradd alice; install -d -o alice /home/alice`, packCheckout(t))
	const as = "cd /home/alice; export HOME=/home/alice; PATH=$HOME/.local/bin:$PATH; setpriv --reuid=alice --regid=alice --init-groups "
	const unpack = "mkdir src; tar -C src -xf /opt/serf/checkout.tar"

	h.run(as + "sh -ec '" + unpack + "; make -C src install PREFIX=$HOME/.local; rm -r src'")
	h.wants(h.run("cat /home/alice/.local/lib/systemd/system/serf.service"),
		"ExecStart=/home/alice/.local/bin/serf agent -config-file=/home/alice/.local/lib/serf/defaults.json -config-dir=/home/alice/.local/etc/serf\n")
	h.run(as + `sh -ec 'serf agent -node=one -bind=127.0.0.1 >/dev/null 2>&1 &
		serf agent -node=two -bind=127.0.0.2 -rpc-addr=127.0.0.2 -retry-join=127.0.0.1 >/dev/null 2>&1 &'`)
	h.waitFor(as + "serf members -status=alive | grep two")
	h.run(as + "man serf-handlers | grep SERF_EVENT")

	const own = ".local/lib/serf/install-shop .local/share/serf/render/shop.tmpl"
	h.run(as + "sh -ec 'touch " + own + "; " + unpack + "; make -C src uninstall PREFIX=$HOME/.local; rm -r src " + own + "'")
	if left := h.run("find /home/alice -type f"); left != "" {
		t.Errorf("files after the removal: got %s, want none", left)
	}
}
