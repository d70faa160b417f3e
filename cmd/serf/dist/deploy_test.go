//go:build real

package dist

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// The handler of Deploy runs through sudo, with a real systemd and a small disk.
func TestPackagedScriptInstallsThroughSudo(t *testing.T) {
	t.Parallel()
	const page = "../../../docs/deploy.md"
	handler := regexp.MustCompile(`release:http=(.*)"`).FindStringSubmatch(testutil.ManualExample(t, page, "{\n  \"allowed"))[1]
	settings := strings.NewReplacer("https://releases.example.com", "file:///root", "nginx", "shop").
		Replace(testutil.ManualExample(t, page, "ARCHIVE=https://releases.example.com/{version}.tar.gz\nFILE=index"))
	h := newHost(t)
	h.run(install + `; mount -t tmpfs -o size=1m,mode=755 none /srv; cd /root
		echo "127.0.0.1 $(hostname)" >>/etc/hosts
		echo '_serf ALL=(root) NOPASSWD: /usr/bin/` + handler + `' >/etc/sudoers.d/serf
		echo '` + settings + `' >/etc/serf/apps/http.conf
		head -c 200K /dev/zero >large
		for v in v1 v2 v3; do echo $v >index.html; tar -czf $v.tar.gz index.html large; done`)
	const asAgent = "setpriv --reuid=_serf --regid=_serf --init-groups"
	release := func(version string) string {
		return "echo " + version + " | " + asAgent + " sudo -n " + handler
	}

	h.wants(h.run("! "+release("v1")), "cannot load the unit shop (not-found)")
	h.run(`printf '[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\nExecStart=cp /srv/current/index.html /root/running\n' \
		>/etc/systemd/system/shop.service`)
	h.wants(h.run("chown _serf /etc/serf/apps/http.conf; ! "+release("v1")), "other users can write")
	h.run("chown root /etc/serf/apps/http.conf; " + release("v1") + "; " + release("v2") + "; grep v2 /root/running")

	// A full disk stops a new version, but not a rollback.
	h.run("! cat /dev/zero >/srv/filler")
	h.wants(h.run("! "+release("v3")), "needs more than 0 KiB")
	h.run(release("v1") + "; grep v1 /root/running")
	h.wants(h.run("truncate -s -100K /srv/filler; ! "+release("v3")), "90% of what is free")
	h.run("rm /srv/filler; " + release("v3") + "; grep v3 /root/running; cmp /root/large /srv/current/large")

	// The script has its own lock, so the reference lets a handler under sudo omit flock.
	withoutFlock := regexp.MustCompile(`flock -o \S+ `).ReplaceAllString(handler, "")
	h.run("echo '_serf ALL=(root) NOPASSWD: /usr/bin/" + withoutFlock + "' >>/etc/sudoers.d/serf")
	h.run(strings.Replace(release("v2"), handler, withoutFlock, 1) + "; grep v2 /root/running")

	// The script notices a new build both with the reference's line for the variable, and without it.
	for i, rule := range []string{"", "Defaults:_serf env_keep += SERF_RELEASE_KIND"} {
		h.run(fmt.Sprintf(`echo '%s' >>/etc/sudoers.d/serf
			cd /root; echo build%d >index.html; tar -czf v2.tar.gz index.html
			echo v2 | SERF_RELEASE_KIND=new %s sudo -n %s`, rule, i, asAgent, withoutFlock))
		h.run(fmt.Sprintf("grep build%d /root/running", i))
	}

	// A user who could open a lock could hold up a rollback. This host has had Debian's package.
	for _, lock := range []string{regexp.MustCompile(`\S+\.lock`).FindString(handler), "/srv/releases/.lock"} {
		h.wants(h.run("! setpriv --reuid=www-data --regid=www-data --init-groups flock "+lock+" true"), "Permission denied")
	}
}

// Django redirects to HTTPS before it loads the broken code, and this shop does not exempt its
// health path. The rule for sudo does not keep any variable.
func TestShopBehindARedirectRejectsABrokenVersion(t *testing.T) {
	t.Parallel()
	const guide = "../../../docs/application-servers.md"
	write := func(path, text string) string { return "cat >" + path + " <<'END'\n" + text + "END\n" }
	shop := t.TempDir() + "/shop.tar"
	testutil.Require(t, exec.Command("tar", "-cf", shop, "-C", "../../../sim/real/recipes/testdata", "shop").Run())
	settings := regexp.MustCompile(`SECURE_REDIRECT_EXEMPT.*`).ReplaceAllString(testutil.ManualExample(t, guide, "ALLOWED_HOSTS"), "")
	conf := strings.Replace(testutil.ManualExample(t, guide, "ARCHIVE"), "https://releases.example.com", "file:///root", 1)
	asRoot := testutil.ManualExample(t, "../../../docs/deploy.md", "{\n  \"allowed")
	const command = "timeout -k 2 600 /usr/lib/serf/install-archive http"
	underSudo := regexp.MustCompile(`timeout .* http`).ReplaceAllString(asRoot, "sudo -n "+command)

	h := newHost(t)
	h.run("cd /root; tar -x", shop)
	h.run("dpkg --purge serf; " + install + "; cd /root\n" +
		write("/etc/systemd/system/shop.service", testutil.ManualExample(t, guide, "[Unit]")) +
		write("/etc/serf/apps/http.conf", conf) + write("production.py", settings) +
		write("/etc/nginx/sites-available/default",
			"server { listen 80; location / { proxy_set_header Host www.example.com; proxy_pass http://127.0.0.1:8000; } }\n") +
		`echo "127.0.0.1 $(hostname)" >>/etc/hosts; echo web1 >/etc/hostname
		echo '_serf ALL=(root) NOPASSWD: /usr/bin/` + command + `' >/etc/sudoers.d/serf
		ssh-keygen -q -t ed25519 -N '' -f ci.key; echo "ci $(cat ci.key.pub)" >/etc/serf/allowed_signers
		mkdir /etc/systemd/system/service.d; printf '[Unit]\nDefaultDependencies=no\n' >/etc/systemd/system/service.d/test.conf
		systemctl enable shop; systemctl start nginx
		cat production.py >>shop/shop/settings.py; tar -czf good.tar.gz shop
		echo 'import missing_module' >>shop/shop/urls.py; tar -czf broken.tar.gz shop`)
	const (
		release = "serf release -identity=/root/ci.key -service=http -min-up=0 -drain=1ms -healthy-for=0 "
		visit   = "curl -fsS -H 'X-Forwarded-Proto: https' 127.0.0.1"
	)
	for _, tt := range []struct{ user, handler, good, fixed string }{
		{"_serf", underSudo, "v1", "v2"}, {"root", asRoot, "v3", "v4"},
	} {
		good, fixed := tt.good, tt.fixed
		h.run(write("/etc/serf/http.json", tt.handler) + `printf '[Service]\nUser=` + tt.user + `\n' |
			install -D -m 644 /dev/stdin /etc/systemd/system/serf.service.d/user.conf; systemctl daemon-reload`)
		h.configure(`{"tags": {"port_http": "80"}, "checks": ["http=/healthz"]}`)
		h.run("cd /root; cp good.tar.gz " + good + ".tar.gz; cp broken.tar.gz " + fixed + ".tar.gz; " + release + good)
		h.wants(h.run("curl -si 127.0.0.1/healthz"), "301 Moved", "https://www.example.com/healthz")

		h.wants(h.run(release+"-wait-healthy=30s "+fixed+" || echo exit $?"), "unhealthy", "reverted to "+good, "exit 2")
		h.wants(h.run(visit), "web1 "+good)

		// The fixed archive has the name of the broken one.
		h.run("cd /root; cp good.tar.gz " + fixed + ".tar.gz; " + release + fixed)
		h.wants(h.run(visit), "web1 "+fixed)
	}
}

// Through a TCP port, other users could use the tunnel, and the commands of a CI job could reach the
// agent of another cluster.
func TestTunnelOfTheManualIsPrivate(t *testing.T) {
	t.Parallel()
	for page, calls := range map[string]string{"security.md": "", "ansible.md": "release\n"} {
		t.Run(page, func(t *testing.T) { testTunnel(t, testutil.ManualExample(t, "../../../docs/"+page, "ssh "), calls) })
	}
}

// testTunnel runs a block as a terminal does, which goes on after a failure. calls has the
// subcommands of bin/serf that the block runs through an open tunnel.
func testTunnel(t *testing.T, block, calls string) {
	const tunnel = "(cd /root; sh block >ssh.log 2>&1)"
	h := newHost(t)
	h.run(`cd /root; touch calls; printf '#!/bin/sh\necho $1 >>calls\n' | install -D /dev/stdin bin/serf
		cat >block <<'END'` + "\n" + block + "END")
	h.run("dpkg --purge serf; " + install + `; cp /etc/serf/serf.json.example /etc/serf/serf.json; systemctl start serf
		echo 127.0.0.1 lb1 >>/etc/hosts; rm -rf /root/.ssh; mkdir -p /run/sshd /root/.ssh; cd /root/.ssh
		ssh-keygen -q -t ed25519 -N '' -f id_ed25519; cp id_ed25519.pub authorized_keys
		echo "lb1 $(cat id_ed25519.pub)" >known_hosts
		/usr/sbin/sshd -f /dev/null -h $PWD/id_ed25519 -o ListenAddress=127.0.0.1 -o UsePAM=yes -E /root/sshd.log`)
	h.waitFor("ssh lb1 serf members")
	h.run(tunnel + "; " + tunnel) // the second one takes over the socket
	h.wants(h.run(`socket=$(find /root -name 'serf*.sock'); stat -c %a $socket; serf members -rpc-addr=unix://$socket`), "600", "alive")
	h.wants(h.run("rm /root/.ssh/authorized_keys; if "+tunnel+"; then exit 1; fi; cat /root/ssh.log"), "denied")
	testutil.Want(t, "calls of bin/serf", h.run("cat /root/calls"), calls+calls)
}
