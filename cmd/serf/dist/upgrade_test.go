//go:build real

package dist

import (
	"strings"
	"testing"
)

// runsNewProgram succeeds if a process of the unit runs the installed program. The link to a
// replaced program ends in "(deleted)".
const runsNewProgram = `for pid in $(cat /sys/fs/cgroup/system.slice/serf.service/cgroup.procs); do
		readlink /proc/$pid/exe
	done | grep -x /usr/bin/serf`

// upgrade installs the new package, waits until the unit runs its program, and returns the output
// of dpkg.
func (h *host) upgrade() string {
	h.t.Helper()
	output := h.run(install)
	h.waitFor(runsNewProgram)
	return output
}

// Debian's unit runs the agent as root. All its files may belong to root, and handlers may need
// root.
func TestUpgradeFromDebianKeepsTheNodeInTheCluster(t *testing.T) {
	alsoWithOtherCoreutils()
	t.Parallel()
	h := newHost(t)
	h.run(`mkdir /opt/state
		key=$(serf keygen)
		echo "[\"$key\"]" >/opt/state/keyring.json
		echo '{"dc": "one"}' >/opt/state/tags.json
		cat >/etc/serf/serf.json <<-END
			{"node_name": "web1", "bind": "127.0.0.1", "start_join": ["127.0.0.2"],
			 "keyring_file": "/opt/state/keyring.json", "snapshot_path": "/opt/state/snapshot",
			 "tags_file": "/opt/state/tags.json", "event_handlers":
			 ["user:write=id -un >>/var/log/handler", "user:restart=systemctl restart serf; echo restarted >>/var/log/handler"]}
		END
		chmod 600 /etc/serf/serf.json /opt/state/*
		systemd-run --quiet --unit=other serf agent -node=other -bind=127.0.0.2 -rpc-addr=127.0.0.2:7373 -encrypt="$key"`)
	h.waitFor("serf members -rpc-addr=127.0.0.2:7373")
	h.run("systemctl enable --now serf")
	h.waitFor("serf members -status=alive | grep other")

	h.wants(h.upgrade(), "still runs the way it did with Debian's package", "00-debian.conf")
	h.waitFor("serf members -rpc-addr=127.0.0.2:7373 -status=alive | grep web1.*dc=one")
	h.run("serf keys -install=$(serf keygen)")
	h.run("serf tags -set dc=two && grep two /opt/state/tags.json")
	h.run("systemctl reload serf && ! journalctl --unit=serf | grep 'run this command as that user'")
	h.run("serf event -coalesce=false write")
	h.waitFor("grep root /var/log/handler")
	h.run("serf event -coalesce=false restart")
	h.waitFor("grep restarted /var/log/handler && serf members -status=alive | grep other")

	// The instructions in the drop-in move the agent to _serf.
	h.run(`chgrp -R _serf /etc/serf; chmod -R g+rX /etc/serf; chown -R _serf: /opt/state
		rm /etc/systemd/system/serf.service.d/00-debian.conf
		systemctl daemon-reload; systemctl restart serf`)
	h.waitFor("serf members -rpc-addr=127.0.0.2:7373 -status=alive | grep web1.*dc=two")
	// The other agent runs as root.
	h.run(`test "$(ps -o user= -C serf | sort -u | xargs)" = "_serf root"`)
	h.upgrade()
	h.run("test ! -e /etc/systemd/system/serf.service.d/00-debian.conf; systemctl is-active serf")
}

// An agent without a configuration runs with Debian's package, and commands join it.
func TestUpgradeFromDebianKeepsAnAgentThatWasJoinedByHand(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run("systemd-run --quiet --unit=other serf agent -node=other -bind=127.0.0.2 -rpc-addr=127.0.0.2:7373")
	h.run(`echo '{"node_name": "web1", "bind": "127.0.0.1", "rpc_auth": "secret"}' >/etc/serf/serf.json`)
	h.run("systemctl enable --now serf")
	h.waitFor("SERF_RPC_AUTH=secret serf join 127.0.0.2")
	for range 2 { // also over this package
		h.upgrade()
		h.waitFor("serf members -rpc-addr=127.0.0.2:7373 -status=alive | grep web1")
	}
}

// A handler upgrades the package whose agent runs it: first Debian's, then this one.
func TestHandlerUpgradesItsAgent(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run(`cat >/etc/serf/serf.json <<-'END'
			{"node_name": "web1", "bind": "127.0.0.1",
			 "event_handlers": ["user:upgrade=` + install + ` >/var/log/upgrade 2>&1; echo status $? >>/var/log/upgrade"]}
		END
		systemctl enable --now serf`)
	for range 2 {
		h.waitFor("serf members | grep web1")
		h.run("rm -f /var/log/upgrade; serf event -coalesce=false upgrade")
		h.waitFor("grep 'status 0' /var/log/upgrade && serf members | grep web1")
		h.waitFor(runsNewProgram)
	}
	h.run("serf version | grep '^Serf v' && dpkg --audit")
}

// The administrator's own settings of the unit stay in force.
func TestUpgradeFromDebianKeepsAChangedUnit(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run(`useradd alice; install -d -o alice /opt/etc; mkdir /etc/systemd/system/serf.service.d
		echo '{"node_name": "web1", "bind": "127.0.0.1", "snapshot_path": "/opt/etc/snapshot"}' >/opt/etc/serf.json
		echo 'not read' >/etc/serf/old.json
		cat >/etc/systemd/system/serf.service.d/override.conf <<-END
			[Service]
			User=alice
			Group=alice
			ExecStart=
			ExecStart=/usr/bin/serf agent -config-dir=/opt/etc
		END
		systemctl daemon-reload; systemctl enable --now serf`)
	h.waitFor("serf members | grep web1")
	h.upgrade()
	h.run(`serf members | grep web1
		test "$(ps -o user= -p "$(systemctl show --property=MainPID --value serf)")" = alice
		systemctl reload serf`)
}

// Drop-ins for Debian's unit often change only how the agent is started.
func TestUpgradeFromDebianKeepsHowTheAgentIsStarted(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ files, dropIn, member string }{
		"as another user": {
			"useradd alice", "User=alice\nGroup=alice\nExecStartPre=", "^web1 ",
		},
		"by a script": {
			`printf '#!/bin/sh\nserf agent -tag=by=script -config-dir=/etc/serf\necho ended\n' >/usr/local/bin/run-serf
			 chmod +x /usr/local/bin/run-serf`,
			"ExecStart=\nExecStart=/usr/local/bin/run-serf", "^web1 .* by=script$",
		},
		"with settings from the environment": {
			`mkdir /opt/state; echo "[\"$(serf keygen)\"]" >/opt/state/ring; echo 'TAG="a=b c"' >/etc/default/serf`,
			"ExecStart=\nExecStart=/usr/bin/serf agent -tag=${TAG} -keyring-file=ring -config-dir=/etc/serf\n" +
				"EnvironmentFile=/etc/default/serf\nWorkingDirectory=/opt/state", "^web1 .* a=b c$",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t)
			h.run(tt.files + `
				echo '{"node_name": "web1", "bind": "127.0.0.1"}' >/etc/serf/serf.json
				mkdir /etc/systemd/system/serf.service.d
				printf '[Service]\n` + strings.ReplaceAll(tt.dropIn, "\n", `\n`) + `\n' >/etc/systemd/system/serf.service.d/local.conf
				systemctl daemon-reload; systemctl enable --now serf`)
			h.waitFor("serf members | grep '" + tt.member + "'")
			user := h.run("ps -o user= -C serf | sort -u")
			h.upgrade()
			h.waitFor("serf members | grep '" + tt.member + "'")
			if now := h.run("ps -o user= -C serf | sort -u"); now != user {
				t.Errorf("user after the upgrade: got %q, want %q", now, user)
			}
			h.run("systemctl stop serf; ! ps -C serf")
		})
	}
}

func TestUpgradeLeavesAnAgentOutsideTheUnitAlone(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run(`echo '{"node_name": "web1", "bind": "127.0.0.1"}' >/etc/serf/serf.json
		systemctl enable serf; systemd-run --quiet --unit=other serf agent -config-dir=/etc/serf`)
	h.waitFor("serf members | grep web1")
	h.wants(h.run(install), "restart it to use the new version")
	h.run("serf members | grep web1; ! systemctl is-active serf")
}

func TestRefusedConfigurationFailsTheUpgradeAndKeepsTheAgent(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run(`echo '{"node_name": "web1", "bind": "127.0.0.1"}' >/etc/serf/serf.json; systemctl enable --now serf`)
	h.waitFor("serf members | grep web1")
	pid := h.run("systemctl show --property=MainPID serf")
	h.run(`echo '{"node_nme": "x", "bindd": "x"}' >/etc/serf/wrong.json`)

	output, status := h.try(install)
	if status == 0 {
		t.Errorf("exit status of the upgrade: got 0, want a failure\n%s", output)
	}
	h.wants(output, "node_nme", "bindd", "The old agent keeps running", "dpkg --configure serf")
	if now := h.run("systemctl show --property=MainPID serf"); now != pid {
		t.Errorf("agent after the failed upgrade: got %q, want %q", now, pid)
	}
	h.run("rm /etc/serf/wrong.json; dpkg --configure serf; serf members | grep web1")
	h.waitFor(runsNewProgram)
}

// The package has no script for sysvinit.
func TestUpgradeWithoutSystemdKeepsDebiansAgent(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run(`mkdir /run/empty; mount --bind /run/empty /run/systemd
		echo '{"node_name": "web1", "bind": "127.0.0.1"}' >/etc/serf/serf.json; /etc/init.d/serf start`)
	h.waitFor("serf members | grep web1")
	debians := h.run("dpkg-query -W serf")
	output, status := h.try(install)
	if status == 0 {
		t.Errorf("exit status of the upgrade: got 0, want a failure\n%s", output)
	}
	h.wants(output, "with systemd only")
	h.waitFor("serf members | grep web1")
	h.wants(h.run("dpkg-query -W serf"), debians)
}

// Everything that Debian's package installed goes, too.
func TestPurgeLeavesNoFiles(t *testing.T) {
	alsoWithOtherCoreutils()
	t.Parallel()
	h := newHost(t)
	h.run("systemctl enable --now serf")
	h.upgrade()
	h.run("test ! -e /etc/init.d/serf; ! ls /etc/rc?.d/*serf")
	h.run("touch /etc/systemd/system/serf.service.d/00-rpc.conf") // which postrm must delete too
	h.run("dpkg --purge serf; ! ps -C serf")
	left := h.run(`find /etc /usr /var -name 'serf' -o -name 'serf[.-]*' -o -name '_serf' -o -name '[SK][0-9][0-9]serf'`)
	if left != "" {
		t.Errorf("files after the purge: got %s, want none", left)
	}
	h.run("! systemctl cat serf && ! getent passwd _serf && ! getent group _serf")
}
