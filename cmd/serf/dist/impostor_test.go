//go:build real

package dist

import "testing"

// agentOf starts an agent on the default RPC address as a new user with a login.
func (h *host) agentOf(user, flags string) {
	h.run("useradd " + user + "; systemd-run --quiet --unit=" + user + " --uid=" + user +
		" serf agent -bind=127.0.0.1 -tag=port_http=80 " + flags)
	h.waitFor("journalctl -u " + user + " | grep 'Serf agent running'")
}

const renderOnce = `echo '{{range service "http"}}{{.Node}}{{end}}' >/tmp/t; serf render -template=/tmp/t -check=http=none`

func TestOtherUserCannotPoseAsTheStoppedAgent(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run("dpkg --purge serf; " + install)
	h.agentOf("mallory", "")
	for _, command := range []string{"serf members", "serf info -rpc-auth=secret", renderOnce, renderOnce + " -out=/tmp/list"} {
		output, status := h.try(command)
		if status != 1 {
			t.Errorf("%s: got status %d, want 1", command, status)
		}
		h.wants(output, "belongs to another user", "SERF_RPC_ADDR to 127.0.0.1:7373")
	}
	h.run("! journalctl -u mallory | grep token")
	h.run("SERF_RPC_ADDR=127.0.0.1:7373 serf members; runuser -u mallory -- serf members")
	h.run("SUDO_UID=$(id -u mallory) serf members")
}

// HashiCorp Serf is often installed as a single file, with a user from a plain useradd.
func TestAgentOfAnyUserWorksWithoutTheService(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.run("dpkg --purge serf; " + install + "; rm -r /var/lib/serf")
	h.agentOf("gossip", "-encrypt=$(serf keygen)")
	h.run("serf members; runuser -u www-data -- serf event hello; runuser -u gossip -- serf keys -list")
	h.wants(h.run("! serf keys -list"), "belongs to another user")
	h.run("serf keys -list -rpc-addr=127.0.0.1:7373")
	h.wants(h.run("! runuser -u www-data -- serf keys -list -rpc-addr=127.0.0.1:7373"), "Permission denied", "rpc_other_users")
}

func TestSwitchedHostKeepsTheUserOfItsAgent(t *testing.T) {
	for name, unit := range map[string]string{
		"drop-in":  `mkdir serf.service.d; printf '[Service]\nUser=gossip\nGroup=gossip\n' >serf.service.d/user.conf`,
		"own unit": `printf '[Service]\nUser=gossip\nExecStart=/usr/bin/serf agent -config-dir=/etc/serf\n' >serf.service`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t)
			h.run(`useradd gossip; echo "{\"encrypt_key\": \"$(serf keygen)\"}" >/etc/serf/serf.json
				cd /etc/systemd/system; ` + unit + "; systemctl daemon-reload; systemctl start serf")
			h.waitFor("serf members")
			h.upgrade()
			h.waitFor("serf keys -list && runuser -u www-data -- serf event hello")
		})
	}
}
