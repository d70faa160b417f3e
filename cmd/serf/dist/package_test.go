//go:build real

package dist

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Otherwise the tests for another release of Debian could pass on copies of this machine.
func TestHostRunsTheSelectedSystem(t *testing.T) {
	t.Parallel()
	want, err := os.ReadFile(os.Getenv("TEST_HOST_TREE") + "/etc/debian_version")
	if got := newHost(t).run("cat /etc/debian_version"); err != nil || got != string(want) {
		t.Errorf("got Debian %q, want %q (%v)", got, want, err)
	}
}

func TestNewInstallation(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run("dpkg --purge serf")
	h.wants(h.run(install), "the agent can start once /etc/serf contains a configuration")
	h.run("! systemctl is-active serf")
	// The port of the packaged agent is taken on all addresses.
	h.run("systemd-run --quiet --unit=other serf agent -node=other -bind=127.0.0.2:7947 -rpc-addr=127.0.0.2")

	for _, tt := range []struct {
		name string
		test func(*host)
	}{
		{"runs with the example", runsWithTheExample},
		{"refuses to reload a wrong configuration", refusesToReload},
		{"refuses to reload a mistyped host name", refusesMistypedName},
		{"leaves processes of handlers running", leavesProcessesRunning},
		{"runs the handlers of the manual", runsHandlersOfTheManual},
		{"runs handlers as root on request", runsHandlersAsRoot},
		{"gives no secrets to users of the socket", givesNoSecrets},
		{"keeps local changes in an upgrade", keepsLocalChanges},
		{"finishes a leave that takes longer than the unit allows", finishesLongLeave},
		{"runs with restrictions", runsWithRestrictions},
	} {
		t.Run(tt.name, func(t *testing.T) { tt.test(&host{t: t, pid: h.pid}) })
	}
}

// configure replaces the settings that the agent has in addition to the example, and restarts it.
func (h *host) configure(settings string) {
	h.t.Helper()
	h.run("cat >/etc/serf/test.json <<-END\n" + settings + "\nEND\nsystemctl restart serf")
}

func runsWithTheExample(h *host) {
	h.run("cp /etc/serf/serf.json.example /etc/serf/serf.json; systemctl start serf")
	h.wants(h.run("ps -o user= -p $(systemctl show --property=MainPID --value serf)"), "_serf")
	h.wants(h.run("systemctl show --property=OOMPolicy serf"), "OOMPolicy=continue")
	h.wants(h.run("serf members -format=json"), `"tags": {}`, `"addr": "10.0.0.1:7946"`)

	// The unit stops the agent by a graceful leave. It joins again when it starts.
	h.waitFor("serf join 127.0.0.2:7947")
	h.run("systemctl stop serf; serf members -rpc-addr=127.0.0.2 | grep left; systemctl start serf")
	h.waitFor("serf members -status=alive | grep other")
}

func refusesToReload(h *host) {
	h.configure(`{"tags": {"version": "1"}}`)
	for _, tt := range []struct{ name, file, reason string }{
		{"wrong key", `echo '{"node_nme": "x"}' >/etc/serf/x.json`, "node_nme"},
		{"incomplete file", `echo '{"tags": {"version": "2"}' >/etc/serf/x.json`, "x.json.*unexpected EOF"},
		{"unreadable file", `echo '{"tags": {"version": "2"}}' >/etc/serf/x.json; chmod 600 /etc/serf/x.json`, "permission denied"},
	} {
		h.run(tt.file)
		if output, status := h.try("systemctl reload serf"); status == 0 {
			h.t.Errorf("%s: status of the reload: got 0, want a failure\n%s", tt.name, output)
		}
		h.waitFor("systemctl status --no-pager --full serf | grep '" + tt.reason + "'")
		h.run("serf members | grep version=1; rm /etc/serf/x.json")
	}
	h.run(`echo '{"tags": {"version": "3"}}' >/etc/serf/x.json; systemctl reload serf`)
	h.waitFor("serf members | grep version=3")
	h.run("rm /etc/serf/x.json")
}

func refusesMistypedName(h *host) {
	h.run(`cp /etc/hosts /etc/nsswitch.conf /root; echo 'hosts: files' >/root/sources; grep -v ^hosts: /root/nsswitch.conf >>/root/sources
		cat /root/sources >/etc/nsswitch.conf; echo '10.0.0.1 web1.invalid' >>/etc/hosts`)
	defer h.run("cat /root/nsswitch.conf >/etc/nsswitch.conf")
	h.configure(`{"advertise": "web1.invalid"}`)
	// The name that the agent has started with may disappear.
	h.run(`cat /root/hosts >/etc/hosts; echo '{"tags": {"version": "4"}}' >/etc/serf/x.json; systemctl reload serf`)
	h.waitFor("serf members | grep version=4")
	h.run(`echo '{"advertise": "wbe1.invalid"}' >/etc/serf/x.json; ! systemctl reload serf`)
	h.run("rm /etc/serf/x.json")
}

func leavesProcessesRunning(h *host) {
	h.configure(`{"event_handlers": ["user:start=sleep 3600 & echo \$! >/var/lib/serf/sleep.pid", "query:limit=ulimit -Sn"]}`)
	// Programs that use select break with a soft limit above 1024.
	h.wants(h.run("serf query limit"), ": 1024\n")
	h.run("serf event -coalesce=false start")
	h.waitFor("test -s /var/lib/serf/sleep.pid")
	h.run("systemctl restart serf; kill -0 $(cat /var/lib/serf/sleep.pid)")
	h.run(install + "; kill -0 $(cat /var/lib/serf/sleep.pid)")
	h.run("systemctl kill serf")
	h.waitFor("! kill -0 $(cat /var/lib/serf/sleep.pid)")
}

func runsHandlersOfTheManual(h *host) {
	manual, err := os.ReadFile("../../../docs/events.md")
	if err != nil {
		h.t.Fatal(err)
	}
	var handlers []string
	for _, m := range regexp.MustCompile(`-event-handler '(.*)'`).FindAllSubmatch(manual, -1) {
		handlers = append(handlers, string(m[1]))
	}
	config, err := json.Marshal(map[string]any{"event_handlers": handlers})
	if err != nil || len(handlers) < 3 {
		h.t.Fatalf("handlers in the manual: got %q, %v, want at least 3", handlers, err)
	}
	h.configure(strings.ReplaceAll(string(config), "$", `\$`))
	h.run("systemd-run --quiet --unit=failing serf agent -node=failing -bind=127.0.0.3:7947 -rpc-addr=127.0.0.3")
	h.waitFor("serf join 127.0.0.3:7947 && serf members -status=alive | grep failing")
	h.run("systemctl kill --signal=KILL failing; serf event -coalesce=false purge /index.html")
	h.waitFor("grep 'purging /index.html' /tmp/purges")
	h.wants(h.run("serf query uptime"), "load average")
	h.waitFor("grep failing /tmp/failed")
}

// Handlers run as _serf, which must not restart services. The manual shows the drop-in.
func runsHandlersAsRoot(h *host) {
	h.configure(`{"event_handlers": ["user:who=id -un >>/tmp/who", "user:restart=systemctl restart serf && touch /tmp/restarted"]}`)
	h.run("serf event -coalesce=false who; serf event -coalesce=false restart")
	h.waitFor("grep _serf /tmp/who && journalctl --unit=serf --priority=err | grep \"Error invoking script 'systemctl restart serf\"")
	h.run(`mkdir -p /etc/systemd/system/serf.service.d
		printf '[Service]\nUser=root\nGroup=root\n' >/etc/systemd/system/serf.service.d/override.conf
		systemctl daemon-reload; systemctl restart serf`)
	h.run("serf event -coalesce=false who; serf event -coalesce=false restart")
	h.waitFor("grep root /tmp/who && test -e /tmp/restarted && serf members")
	h.run("rm /etc/systemd/system/serf.service.d/override.conf; systemctl daemon-reload; systemctl restart serf")
}

// The mode of the socket lets all users connect, but the agent serves only those in
// rpc_socket_uids. No group is shared.
func givesNoSecrets(h *host) {
	h.run(`useradd alice; useradd bob
		serf keygen | install -o root -g _serf -m 0640 /dev/stdin /etc/serf/gossip.key`)
	h.configure(`{"rpc_addr": "unix:///run/serf/serf.sock", "rpc_socket_mode": "0666", "rpc_socket_uids": ["$(id -u alice)"],
		"encrypt_key_file": "/etc/serf/gossip.key", "keyring_file": "/var/lib/serf/keyring.json"}`)
	const as = "env SERF_RPC_ADDR=unix:///run/serf/serf.sock setpriv --init-groups --regid=1 --reuid="
	h.run(as + "alice serf members")
	h.run("! " + as + "bob serf members")
	h.run(as + "alice sh -c '! ls /etc/serf && ! cat /etc/serf/gossip.key && ! ls /var/lib/serf && ! cat /var/lib/serf/keyring.json'")

	h.configure(`{"encrypt_key_file": "/etc/serf/gossip.key"}`)
	// The snapshot has members of other tests, so the view is doubtful.
	const overTCP = "setpriv --init-groups --regid=1 --reuid="
	h.run("serf keys -list -force; " + overTCP + "_serf serf keys -list -force; " + overTCP + "bob serf members")
	h.wants(h.run("! "+overTCP+"bob serf keys -list -force"), "Permission denied")
}

func keepsLocalChanges(h *host) {
	h.configure(`{"node_name": "web1"}`)
	const state = "stat -c '%n %U %G %a' /etc/serf /etc/serf/*; systemctl is-enabled serf || true"
	h.wants(h.run(state), "/etc/serf root _serf 750\n")
	h.run("chgrp users /etc/serf; chmod 755 /etc/serf; systemctl disable --now serf")
	before := h.run(state)
	if output := h.run(install); strings.Contains(output, "the agent can start once") {
		h.t.Errorf("output with a configuration: got %s, want no hint about a missing one", output)
	}
	if after := h.run(state); after != before {
		h.t.Errorf("after the upgrade: got %s, want %s", after, before)
	}
	h.run("! systemctl is-active serf")
	h.run("systemctl enable serf")
	h.run("dpkg --remove serf; " + install + "; serf members | grep web1")
}

// A leave takes a second, and up to leave_timeout. The agent asks systemd for this time.
func finishesLongLeave(h *host) {
	h.configure(`{"node_name": "web1"}`)
	h.waitFor("serf join 127.0.0.2:7947")
	h.run(`mkdir -p /run/systemd/system/serf.service.d
		printf '[Service]\nTimeoutStopSec=100ms\n' >/run/systemd/system/serf.service.d/timeout.conf
		systemctl daemon-reload; systemctl stop serf`)
	h.wants(h.run("systemctl show --property=Result serf; serf members -rpc-addr=127.0.0.2 -name=web1"), "Result=success", " left")
	h.run("rm /run/systemd/system/serf.service.d/timeout.conf; systemctl daemon-reload")
}

func runsWithRestrictions(h *host) {
	h.run(`install -D /usr/share/doc/serf/examples/hardening.conf /etc/systemd/system/serf.service.d/hardening.conf
		rm -f /var/lib/serf/*; serf keygen >/etc/serf/gossip.key; systemctl daemon-reload; systemctl stop other
		systemd-run --quiet --unit=encrypted serf agent -node=other -bind=127.0.0.2:7947 -rpc-addr=127.0.0.2 \
			-encrypt-file=/etc/serf/gossip.key -keyring-file=/run/keyring.json`)
	h.configure(`{"encrypt_key_file": "/etc/serf/gossip.key", "keyring_file": "/var/lib/serf/keyring.json"}`)
	h.wants(h.run("grep -e NoNewPrivs -e CapBnd /proc/$(systemctl show --property=MainPID --value serf)/status"),
		"NoNewPrivs:\t1\n", "CapBnd:\t0000000000000000\n")
	h.waitFor("serf join 127.0.0.2:7947")
	h.run("serf keys -rotate=$(serf keygen)")
	h.waitFor("grep other /var/lib/serf/snapshot")
	h.run("systemctl restart serf")
	h.waitFor("serf members -status=alive | grep other")
}

// The packaged agent is first the replacement of a host that still runs, and is then replaced.
func TestUnitRestartsReplacementButNotReplacedHost(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run("dpkg --purge serf; " + install)
	start := func(unit, name, ip string) {
		h.run("systemd-run --quiet --unit=" + unit + " --service-type=notify --property=KillSignal=SIGINT serf agent -profile=local" +
			" -node=" + name + " -bind=" + ip + ":7946 -rpc-addr=" + ip + " -join=127.0.0.2:7946")
	}
	awaitWeb := func(ip string) {
		for _, observer := range []string{"127.0.0.2", "127.0.0.3"} {
			h.waitFor("serf members -rpc-addr=" + observer + " -name=web -status=alive | grep " + ip)
		}
	}
	start("a", "a", "127.0.0.2")
	start("b", "b", "127.0.0.3")
	start("first", "web", "127.0.0.4")
	awaitWeb("127.0.0.4")

	h.configure(`{"node_name": "web", "profile": "local", "bind": "127.0.0.5", "retry_join": ["127.0.0.2"]}`)
	h.waitFor("test $(systemctl show --property=NRestarts --value serf) -ge 2")
	h.run("systemctl stop first")
	awaitWeb("127.0.0.5")
	h.run("systemctl restart serf") // a start without a conflict
	h.waitFor("serf members | grep 127.0.0.2")
	awaitWeb("127.0.0.5")

	h.run("systemctl stop serf")
	start("third", "web", "127.0.0.6")
	awaitWeb("127.0.0.6")
	h.run("systemctl start serf")
	h.waitFor("systemctl is-failed serf")
	h.wants(h.run("systemctl show --property=ExecMainStatus,NRestarts serf"), "ExecMainStatus=78", "NRestarts=0")
	h.run("systemctl restart third")
	awaitWeb("127.0.0.6")
}

func TestFirstInstallationRespectsStatoverride(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run("dpkg --purge serf; dpkg-statoverride --add root root 0711 /etc/serf; " + install)
	h.wants(h.run("stat -c '%U %G %a' /etc/serf /var/lib/serf"), "root root 711\n_serf _serf 750\n")
}

// Tools that build images install packages with --force-script-chrootless: the scripts run outside
// and get the path.
func TestPackageInstallsIntoAnImage(t *testing.T) {
	alsoWithOtherCoreutils()
	t.Parallel()
	root := t.TempDir()
	for _, dir := range []string{"etc", "var/lib/dpkg/info", "var/lib/dpkg/updates", "var/log"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, content := range map[string]string{
		"etc/passwd": "root:x:0:0:root:/root:/bin/sh\n", "etc/group": "root:x:0:\n", "etc/shadow": "", "etc/gshadow": "",
		"etc/login.defs": "", "var/lib/dpkg/status": "", "var/lib/dpkg/available": "",
	} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	dpkg := func(args ...string) {
		t.Helper()
		args = append([]string{"--root=" + root, "--force-depends", "--force-script-chrootless"}, args...)
		if out, err := exec.Command("dpkg", args...).CombinedOutput(); err != nil {
			t.Fatalf("dpkg %v: %v\n%s", args, err, out)
		}
	}
	enabled := filepath.Join(root, "etc/systemd/system/multi-user.target.wants/serf.service")
	user := func() bool {
		passwd, err := os.ReadFile(filepath.Join(root, "etc/passwd"))
		return err == nil && strings.Contains(string(passwd), "_serf:")
	}

	dpkg("--install", packageFile(t))
	if _, err := os.Lstat(enabled); err != nil || !user() {
		t.Errorf("after the installation: unit enabled: %v, user exists: %v", err, user())
	}
	dpkg("--purge", "serf")
	if _, err := os.Lstat(enabled); !os.IsNotExist(err) || user() {
		t.Errorf("after the purge: unit enabled: %v, user exists: %v", err, user())
	}
}
