//go:build real

package dist

import (
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// These tests run the install script with a real systemd and real mounts.

// newShopHost starts a host with the unit shop, and the archives v1 to v7, crashes, slow and
// no-worker. Its programs write their versions to files in /run/shop.
func newShopHost(t *testing.T, limits string) *host {
	t.Helper()
	t.Parallel()
	h := newHost(t)
	h.run("dpkg --purge serf; " + install + `; install -d -m 777 /run/shop; cd /root
		printf 'ARCHIVE=file:///root/{version}.tar.gz\nFILE=shop\nFOLDER=/srv\nUNIT=shop\n' >/etc/serf/apps/http.conf
		printf '[Unit]\n` + limits + `\n[Service]\nExecStart=/srv/current/shop\nExecStopPost=rm -f /run/shop/shop\nRestart=always\n' \
			>/etc/systemd/system/shop.service
		printf '[Install]\nWantedBy=multi-user.target\n' >>/etc/systemd/system/shop.service
		mkdir /etc/systemd/system/service.d; printf '[Unit]\nDefaultDependencies=no\n' >/etc/systemd/system/service.d/test.conf
		systemctl enable shop
		for v in v1 v2 v3 v4 v5 v6 v7 crashes slow no-worker; do
			for p in shop worker; do
				case $v:$p in
				crashes:* | no-worker:worker) printf '#!/bin/sh\necho >>/run/shop/%s.crashes; exit 1\n' $p ;;
				slow:*) printf '#!/bin/sh\nexec sleep 999\n' ;;
				*) printf '#!/bin/sh\necho %s >/run/shop/%s; exec sleep 999\n' $v $p ;;
				esac >$p
			done
			chmod +x shop worker; tar -czf $v.tar.gz shop worker
		done`)
	return h
}

func installs(version string) string {
	return "echo " + version + " | /usr/lib/serf/install-archive http"
}

func TestStartLimitDoesNotBlockARevert(t *testing.T) {
	h := newShopHost(t, `StartLimitIntervalSec=1h\nStartLimitBurst=5`)
	h.run(installs("v1") + "; " + installs("crashes"))
	h.waitFor("systemctl is-failed shop")
	h.run("! systemctl start shop")
	h.wants(h.run(installs("v1")), "shop has crashed with crashes; see: journalctl -u shop")
	h.waitFor("grep v1 /run/shop/shop")
}

func TestWorkerOfTheManualReturnsWithARollback(t *testing.T) {
	h := newShopHost(t, "")
	h.run("cat >/etc/systemd/system/worker.service <<'END'\n" +
		testutil.ManualExample(t, "../../../docs/application-servers.md", "[Unit]\nPartOf=") + "END\nsystemctl enable worker")
	h.run(installs("v1"))
	h.waitFor("grep v1 /run/shop/worker")
	h.run(installs("v2"))
	h.waitFor("grep v2 /run/shop/worker")

	// systemd's default limit is five starts.
	h.run(installs("no-worker"))
	h.waitFor("test $(wc -l </run/shop/worker.crashes) -gt 5")
	h.run(installs("v1"))
	h.waitFor("grep v1 /run/shop/worker")

	h.run("systemctl stop worker; " + installs("v2"))
	h.waitFor("grep v2 /run/shop/worker")
}

func TestOnlyASlowVersionGetsAdviceToWaitLonger(t *testing.T) {
	h := newShopHost(t, "StartLimitIntervalSec=0")
	h.run(`cd /root; ssh-keygen -q -t ed25519 -N '' -f ci.key; echo "ci $(cat ci.key.pub)" >/etc/serf/allowed_signers
		printf 'RestartSec=2\n' | sed -i '/^Restart=/r /dev/stdin' /etc/systemd/system/shop.service
		printf '[Service]\nUser=root\nGroup=root\n' | install -D /dev/stdin /etc/systemd/system/serf.service.d/root.conf
		systemctl daemon-reload
		cat >/etc/serf/http.json <<'END'` + "\n" + testutil.ManualExample(t, "../../../docs/deploy.md", "{\n  \"allowed") + "END")
	h.configure(`{"tags": {"port_http": "80"}, "checks": ["http=exec:test -e /run/shop/shop"]}`)
	const release = "serf release -identity=/root/ci.key -service=http -min-up=0 -drain=1ms -healthy-for=0 "
	h.run(release + "v1")

	for _, flag := range []string{"-format=text", "-follow"} {
		out := h.run("! " + release + flag + " -wait-healthy=10s crashes")
		h.wants(out, "reverted to v1", "crashes crashed on ", "journalctl -u shop")
		if strings.Contains(out, "-wait-healthy") {
			t.Errorf("got advice to wait longer for a version that has crashed:\n%s", out)
		}
	}
	h.wants(h.run("! "+release+"-wait-healthy=10s slow"), "reverted to v1", "raise -wait-healthy")

	// The revert's note does not make the command repeat the error.
	out := h.run("! " + release + "missing")
	testutil.Want(t, "errors in "+out, strings.Count(out, "cannot download missing"), 1)
}

func TestScriptWarnsOfAUnitThatNothingStarts(t *testing.T) {
	alsoWithOtherCoreutils()
	h := newShopHost(t, "")
	testutil.Want(t, "output for an enabled unit", h.run(installs("v1")), "")
	h.wants(h.run("systemctl disable shop; "+installs("v2")), "shop may not start after a reboot; run: systemctl enable shop")
	h.run(`printf '[Unit]\nWants=shop.service\n' >/etc/systemd/system/site.target; systemctl start site.target`)
	testutil.Want(t, "output for a unit that a target wants", h.run(installs("v3")), "")
}

func TestOnlyTheApplicationKeepsWhatWasPackedForAll(t *testing.T) {
	h := newShopHost(t, "StartLimitIntervalSec=0")
	h.run(`cd /root; umask 0; mkdir -p app/writable app/storage app/.git; cd app; tar -xzf ../v1.tar.gz
		touch code writable/index.html app.log .git/config; chmod 646 app.log; tar -czf ../open.tar.gz .
		useradd shop; useradd other; echo 'PREPARE=chown -R www-data .git' >>/etc/serf/apps/http.conf`)
	const tries = `cd /srv/current; for try in ': >>code' ': >writable/$$' ': >>app.log' ': >storage/$$' 'cat .git/config'; do
		runuser -u %s -- sh -c "$try" 2>/dev/null && printf 'yes ' || printf 'no '; done`
	for _, tt := range []struct{ lines, user string }{
		{"", "www-data"}, {"User=shop", "shop"}, {`User=other\nGroup=shop`, "shop"},
	} {
		h.run(`printf '[Service]\n` + tt.lines + `\n' | install -D -m 644 /dev/stdin /etc/systemd/system/shop.service.d/a.conf
			systemctl daemon-reload; rm -rf /srv/releases/open; ` + installs("open"))
		testutil.Want(t, "access of "+tt.user, h.run(fmt.Sprintf(tries, tt.user)), "yes yes yes yes no ")
		testutil.Want(t, "access of another user", h.run(fmt.Sprintf(tries, "nobody")), "no no no yes no ")
	}
}

// rm takes a bind mount of the same disk for an ordinary folder.
func TestScriptNeverDeletesWhatIsMounted(t *testing.T) {
	h := newShopHost(t, "StartLimitIntervalSec=0")
	prepare := func(command string) string {
		return "sed -i /^PREPARE/d /etc/serf/apps/http.conf; echo 'PREPARE=" + command + "' >>/etc/serf/apps/http.conf; "
	}
	const (
		mounts     = "mkdir same other; mount --bind /srv/uploads same; mount --bind /run/uploads other"
		hasUploads = "test -e /srv/uploads/photo; test -e /run/uploads/photo"
	)
	h.run("mount -t tmpfs -o mode=755 none /srv; for d in /srv /run; do mkdir $d/uploads; touch $d/uploads/photo; done")
	h.wants(h.run(prepare(mounts+"; false")+"! "+installs("v1")), "PREPARE", "unmount anything mounted in /srv/releases/.partial.")
	h.run(hasUploads)
	h.run(prepare(mounts+"; kill -KILL $PPID") + "! " + installs("v1"))

	h.run(prepare(mounts) + "for v in v1 v2 v3 v4 v5 v6 v7; do " + installs("$v") + "; done")
	h.run(hasUploads + "; test -e /srv/current/same/photo")
	testutil.Want(t, "versions", h.run("ls /srv/releases | xargs"), "v3 v4 v5 v6 v7\n")
	testutil.Want(t, "programs of old versions", h.run("find /srv/releases/.partial.* -name shop"), "")

	h.run("umount /srv/releases/.partial.*/*")
	testutil.Want(t, "output after the unmounts", strings.Contains(h.run(installs("v7")), "clean-up"), false)
	h.run(hasUploads + "; ! ls /srv/releases/.partial.*")
}

func TestScriptRejectsAUnitInTheEarlierFolder(t *testing.T) {
	h := newShopHost(t, "StartLimitIntervalSec=0")
	setFolder := func(folder string) {
		h.run("sed -i 's|^FOLDER=.*|FOLDER=" + folder + "|' /etc/serf/apps/http.conf")
	}
	setUnit := func(lines string) {
		h.run("install -D -m 644 /dev/stdin /etc/systemd/system/shop.service.d/a.conf <<'END'\n" +
			"[Service]\nExecStart=\n" + lines + "\nEND\nsystemctl daemon-reload")
	}
	serves := func(version string) {
		t.Helper()
		h.run(installs(version))
		h.waitFor("grep " + version + " /run/shop/shop")
	}
	serves("v1")
	setFolder("/srv/new shop")
	for _, lines := range []string{
		"ExecStart=/srv/current/shop",
		"ExecStart=/bin/sh /srv/current/shop",
		"ExecStart=/srv/current/shop\nBindReadOnlyPaths=/etc/ssl",
		"ExecStart=/bin/sh -c 'cd /srv/current && exec ./shop'",
		"ExecStart=/bin/sh shop\nWorkingDirectory=/srv/current",
		"ExecStart=/bin/sh shop\nWorkingDirectory=-/srv/current/",
		"ExecStart=/usr/bin/env shop\nEnvironment=A=b PATH=/bin:/srv/current C=d",
	} {
		setUnit(lines)
		h.wants(h.run("! "+installs("v2")), "shop runs /srv/current, but /etc/serf/apps/http.conf installs to /srv/new shop/current")
	}
	h.run("grep v1 /run/shop/shop; test ! -e '/srv/new shop'")
	h.run("mkdir '/srv/new shop'; ln -s /srv/current '/srv/new shop/current'")
	h.wants(h.run("! "+installs("v2")), "shop runs /srv/current")
	h.run("rm -r '/srv/new shop'")

	// Each of these units serves the new folder, although it names the earlier one.
	const stale = "\nEnvironment=OLD=/srv/current"
	h.run(`ln -s '/srv/new shop/current' /opt/app; echo 'exec /opt/app/shop' >/opt/wrapper`)
	for i, lines := range []string{
		`ExecStart="/srv/new shop/current/shop"` + stale,
		`ExecStart=/bin/sh "/srv/new shop/current/shop"` + stale,
		"ExecStart=/opt/app/shop" + stale,
		"ExecStart=/srv/current/shop\nBindPaths=\"/srv/new shop\":/srv",
		"ExecStart=/bin/sh /opt/wrapper /srv/current.log /srv/current-old",
	} {
		setUnit(lines)
		serves(fmt.Sprint("v", i+2))
	}
	setUnit("ExecStart=/srv/current/shop")
	h.run("ln -sfnT 'new shop/current' /srv/current")
	serves("v1")
	h.run("mkdir /opt/mount; mount --bind '/srv/new shop' /opt/mount")
	setUnit("ExecStart=/opt/mount/current/shop")
	serves("v2")

	// Only the operator knows what a wrapper runs.
	setFolder("/srv/third")
	h.run("ln -sfnT /srv/third/current /opt/app")
	setUnit("ExecStart=/bin/sh /opt/wrapper\nWorkingDirectory=/srv/new shop/current")
	h.wants(h.run("! "+installs("v3")), "shop runs /srv/new shop/current")
	h.run("rm '/srv/new shop/releases/.service'")
	serves("v3")
	h.run("ln -s api '/srv/new shop/releases/.service'")
	serves("v4")
}
