//go:build real

package dist

import (
	"strings"
	"testing"
)

// The steps are those of "Switching" in Differences.
func TestHostFromDebianGetsTheDefaults(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run(`echo "{\"encrypt_key\": \"$(serf keygen)\"}" >/etc/serf/serf.json; systemctl enable --now serf`)
	h.waitFor("serf members")
	h.wants(h.upgrade(), "every local user can stop the agent", "no snapshot", "/usr/share/doc/serf/reference/differences.md")
	h.wants(h.run("! runuser -u nobody -- serf keys -list"), "Permission denied")
	h.wants(h.run("! runuser -u nobody -- cat /etc/serf/serf.json"), "Permission denied")
	h.run("runuser -u nobody -- serf tags -set a=b")
	h.run("cp /usr/lib/serf/defaults.json /etc/serf/00-defaults.json; systemctl restart serf")
	h.wants(h.run("! runuser -u nobody -- serf tags -set a=b"), "Permission denied", "as root on the agent's host")
	h.waitFor("test -e /var/lib/serf/snapshot")
}

// Without a snapshot and a join address, only the package can join the agent again.
func TestUpgradeJoinsAnAgentWithATokenFile(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run(install + `
		printf secret >/etc/serf/token
		echo '{"bind": "127.0.0.1", "rpc_auth_file": "/etc/serf/token"}' >/etc/serf/serf.json
		systemctl restart serf
		systemd-run --quiet --unit=other serf agent -node=other -bind=127.0.0.2 -rpc-addr=127.0.0.2:7373`)
	h.waitFor("serf join -rpc-auth=secret 127.0.0.2")
	h.upgrade()
	h.run("serf members -rpc-auth=secret -status=alive | grep other")
	// A late probe of the other agent can have the same effect.
	h.waitFor("journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID serf) | grep 'agent: joining'")

	// The package must read each form that the agent accepts, even if root has a token file too.
	h.run(`printf '\357\273\277\nsecret\r\n' >/etc/serf/token`)
	for _, setting := range []string{"\"rpc_auth_file\":\r\n\t\"/etc/serf/token\"", `"rpc_auth": "secret"`} {
		h.run(`echo '{"bind": "127.0.0.1", ` + setting + `}' >/etc/serf/serf.json
			export SERF_RPC_AUTH_FILE=/etc/serf/token
			` + install)
		h.waitFor("journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID serf) | grep 'agent: joining'")
	}
}

func TestSocketWarningNamesOnlyTheAgentsUser(t *testing.T) {
	t.Parallel()
	const socket = `"rpc_addr": "unix:///run/serf/serf.sock", "rpc_socket_mode": "0666"`
	h := newHost(t)
	h.run("dpkg --purge serf; " + install)
	h.configure(`{` + socket + `, "rpc_socket_uids": ["0"]}`)
	const warning = ` | grep "locks out the agent's user (ID $(id -u _serf))"`
	h.waitFor("journalctl -u serf" + warning)
	h.waitFor("serf doctor -quick -format=json -config-dir=/etc/serf" + warning)

	h.configure(`{` + socket + `, "rpc_socket_uids": ["0", "$(id -u _serf)"]}`)
	h.run("chmod -R o+rX /etc/serf")
	for _, user := range []string{"root", "_serf", "nobody"} {
		for _, command := range []string{"doctor -quick -format=json", "agent -validate"} {
			output, _ := h.try("runuser -u " + user + " -- serf " + command + " -config-dir=/etc/serf")
			if strings.Contains(output, "locks out") {
				t.Errorf("serf %s as %s: want no warning about the list, got\n%s", command, user, output)
			}
		}
	}
	h.wants(h.run("! runuser -u nobody -- serf doctor -quick -config-dir=/etc/serf"), "rpc_socket_uids")
}
