//go:build real

package playbook

import "testing"

func TestHostsFollowTheInventory(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.play("")
	s.step("add", func(s *site) {
		s.on("web1", "serf tags -set mine=1; echo old >/opt/existing")
		s.write("token", secret+"\n")
		s.write("text", "{{ not a template }} $HOME ü\r\n\n")
		s.local("echo password >password; ansible-vault encrypt --vault-password-file password token")
		s.write("host_vars/web1.yml", `
serf_tags: {note: "a b,$HOME=ü'"}
serf_settings: {log_level: DEBUG, rpc_addr: "unix:///run/serf/serf.sock", rpc_auth_file: /etc/serf/token}
serf_files:
  - {dest: /etc/serf/token, owner: root, group: _serf, mode: "0640", src: token}
  - {dest: /opt/existing, owner: _serf, mode: "0600", src: text}`)
		const flags = "--diff -vvv --vault-password-file password"
		s.keeps("web1", func() { s.wants(s.play("--check "+flags), "log_level: 'INFO' -> 'DEBUG'", "write /etc/serf/token") })
		s.keeps("lb1 web2", func() { s.play(flags) })
		s.wants(s.on("web1", "stat -c '%U %G %a' /etc/serf/token /opt/existing"), "root _serf 640\n_serf _serf 600")
		s.wantsSecret(secret)
		s.wants(s.on("web1", "serf info -rpc-addr=unix:///run/serf/serf.sock -rpc-auth="+secret), "a b,$HOME=ü'")
		s.keeps("web1", func() { s.play(flags) })
	})
	s.step("remove a file that is in use", func(s *site) {
		s.write("host_vars/web1.yml", "serf_settings: {rpc_auth_file: /etc/serf/token}")
		s.rejects("", "/etc/serf/token was removed from serf_files")
	})
	s.step("use TLS", func(s *site) {
		s.local("openssl req -x509 -newkey ed25519 -nodes -subj /CN=a -addext subjectAltName=DNS:a.example.com -keyout key -out crt")
		s.write("host_vars/web1.yml", `
serf_settings: {rpc_tls_cert: /etc/serf/crt, rpc_tls_key: /etc/serf/key, rpc_tls_client_ca: /etc/serf/crt}
serf_files:
  - {dest: /etc/serf/crt, owner: _serf, mode: "0600", src: crt}
  - {dest: /etc/serf/key, owner: _serf, mode: "0600", src: key}`)
		s.play("")
		s.on("web1", "! serf info")
	})
	s.step("remove", func(s *site) {
		s.on("web1", "ln -s /etc/serf /opt/link")
		s.write("host_vars/web1.yml", file("dest: /opt/link/crt, owner: _serf, mode: '0600', src: crt"))
		s.play("")
		s.on("web1", "test -e /etc/serf/crt; test ! -e /etc/serf/key")
		s.on("web1", `test "$(serf tags -list)" = mine=1; test ! -e /etc/serf/token; ! grep log_level /etc/serf/serf.json`)
		s.wants(s.on("web1", "cat /opt/existing"), s.local("cat text"))
	})
	s.step("remove a seed", func(s *site) {
		s.edit("    web1:\n", "")
		s.edit("10.0.0.3", "10.0.0.4")
		s.keeps("web1", func() { s.play("") })
		s.on("web1", "dpkg --purge serf; rm -r /etc/serf /var/cache/serf-ansible.deb")
		s.on("lb1", "serf force-leave -prune web1")
		// A running agent keeps its name.
		s.on("web2", "echo 127.0.0.1 renamed >>/etc/hosts; hostname renamed")
		s.keeps("lb1 web1 web2", func() { s.play("") })
		s.wantsMembers(2)
	})
}

// systemd creates /run/serf only while the agent runs.
func TestAgentWithSocketsStarts(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	s.write("group_vars/serf.yml", `
serf_settings: {rpc_addr: "unix:///run/serf/serf.sock", http_addr: "unix:///run/serf/http.sock"}`)
	s.play("")
	s.on("web1", "systemctl stop serf; test ! -e /run/serf")
	s.keeps("lb1 web2", func() { s.play("") })
	s.on("web1", "serf members -strict -rpc-addr=unix:///run/serf/serf.sock")
}

func TestMistakeBreaksOnlyOneHost(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	const service = "serf_tags: {port_ssh: 22}\nserf_settings: "
	const good = service + "{checks: [ssh=tcp]}"
	s.write("group_vars/serf.yml", good)
	s.play("")
	for _, mistake := range []struct{ name, settings, message string }{
		{"label", "{checks: [ssh=tcp], cluster_label: a}", "do not form one cluster"},
		{"check", "{checks: ['ssh=exec:false']}", "ssh worked before the change"},
		{"port of root", "{checks: [ssh=tcp], http_addr: '127.0.0.1:81'}", "bind: permission denied"},
	} {
		s.step(mistake.name, func(s *site) {
			s.write("group_vars/serf.yml", service+mistake.settings)
			s.keeps("lb1 web1", func() {
				s.fails("--limit web2", mistake.message)
				s.fails("", mistake.message)
				s.write("group_vars/serf.yml", good)
				s.play("")
			})
			s.await("lb1", "serf members -status=alive -tag port_ssh=22 | grep web2")
		})
	}
	s.step("typos", func(s *site) {
		s.write("host_vars/web1.yml", "serf_tags: {ssh_port: '22'}")
		s.write("host_vars/web2.yml", "serf_settings: {checks: [ssh=tcp], event_handlers: [/opt/none]}")
		s.rejects("", "port_ssh was removed from serf_tags", "'/opt/none' cannot be run")
		s.local("rm -r host_vars")
	})
	s.step("lost settings", func(s *site) {
		s.on("web2", "serf tags -set port_ssh=23")
		s.await("web2", "serf members -name=web2 | grep down_ssh")
		s.write("host_vars/web1.yml", "serf_settings:\nchecks: [ssh=tcp]")
		s.write("host_vars/web2.yml", "serf_settings: {}")
		s.rejects("", "serf_settings is empty", "would get requests without its check")
		s.local("rm -r host_vars")
	})
	s.step("drain without a check", func(s *site) {
		s.on("web2", "serf tags -set drain_ssh=disk")
		s.write("group_vars/serf.yml", service+"{}")
		s.rejects("", "would end its drain")
	})
	s.step("drain that is not saved", func(s *site) {
		s.on("lb1", "chmod a-w /var/lib/serf /var/lib/serf/tags.json; ! serf tags -set drain_ssh=disk")
		s.write("group_vars/serf.yml", service+"{checks: [ssh=tcp], log_level: DEBUG}")
		s.rejects("", "A restart would change the tags")
	})
}

func TestCheckIsRemovedOnlyFromAWorkingService(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	const service = "serf_tags: {port_ssh: 22}\n"
	const checked = service + "serf_settings: {checks: [ssh=tcp]}"
	s.write("host_vars/web1.yml", checked)
	s.write("host_vars/web2.yml", service)
	s.play("")
	s.step("the agent is stopped", func(s *site) {
		s.on("web1", "systemctl stop serf")
		s.write("host_vars/web1.yml", service)
		s.rejects("", "would get requests without its check")
		s.write("host_vars/web1.yml", checked)
	})
	s.step("a wrong first check is taken back", func(s *site) {
		s.write("host_vars/web2.yml", service+"serf_settings: {checks: ['ssh=exec:false']}")
		s.fails("", "ssh worked before the change")
		s.write("host_vars/web2.yml", service)
		s.play("")
		s.await("lb1", "serf members -status=alive -tag port_ssh=22 | grep web2")
	})
}

func TestSplitClusterFailsTheRun(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2", "web3")
	s.edit("web2:", "web[2:3]: {serf_seeds: [10.0.0.4, 10.0.0.5]}")
	s.fails("", "do not form one cluster")
	s.edit(" {serf_seeds: [10.0.0.4, 10.0.0.5]}", "")
	s.play("")
	s.wantsMembers(4)
}

func TestNextRunFinishesAnInterruptedRun(t *testing.T) {
	s := newSite(t, "lb1", "web1", "web2")
	// interrupt lets a program on web1 kill its caller once, when it gets a certain argument.
	interrupt := func(program, argument string) {
		s.put("web1", "/usr/sbin/"+program, `#!/bin/sh
			case " $* " in *" `+argument+` "*) rm "$0"; kill -KILL $PPID; exit 1 ;; esac
			exec /usr/bin/`+program+` "$@"`)
		s.on("web1", "chmod +x /usr/sbin/"+program)
		s.fails("")
		s.on("web1", "test ! -e /usr/sbin/"+program)
	}
	interrupt("dpkg", "--install")
	s.play("")
	s.wantsMembers(3)

	s.write("host_vars/web1.yml", "serf_settings: {rpc_addr: '127.0.0.1:7000'}")
	interrupt("systemctl", "restart")
	s.play("")
	s.on("web1", "serf info -rpc-addr=127.0.0.1:7000")

	// The connection to web1 breaks in the middle of its change.
	s.write("group_vars/serf.yml", "serf_tags: {a: b}")
	s.put("web1", "/usr/sbin/systemctl", `#!/bin/sh
		if [ "$1" = daemon-reload ]; then rm "$0"; set -- kill --signal=KILL ssh; fi
		exec /usr/bin/systemctl "$@"`)
	s.on("web1", "chmod +x /usr/sbin/systemctl")
	s.keeps("web2", func() { s.fails("", "UNREACHABLE") })
	s.on("web1", "systemctl restart ssh")
	s.play("")
	s.on("lb1 web1 web2", `grep '"a"' /var/lib/serf/tags.json`)

	s.newVersion()
	s.keeps("web2", func() { interrupt("deb-systemd-invoke", "restart") })
	s.play("")
	s.wants(s.on("web1", "serf info -rpc-addr=127.0.0.1:7000"), "build = 99.0.0")
}
