//go:build real

package recipes

import (
	"regexp"
	"strings"
)

// The headings of the page on runs, besides commandRecipe.
const (
	runIntroduction = ""
	selectSection   = "Selecting members"
	signedSection   = "Signed handlers"
	restartSection  = "Rolling restarts"
	followSection   = "Following and stopping scripts"
	logSection      = "Who ran what"
)

// allow adds the line that a script prints on one host to the allowed signers of others.
func allow(from *host, script string, hosts ...*host) {
	line := from.sh(script)
	for _, h := range hosts {
		h.appendTo("/etc/serf/allowed_signers", line)
	}
}

// installShell installs the handler sh on all hosts, and allows the key of own.
func (s *site) installShell(own *host) {
	s.Helper()
	s.install(commandRecipe, s.hosts...)
	own.sh("mkdir .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519")
	allow(own, s.printed(commandRecipe, "echo"), s.hosts...)
}

func testCommand(s *site) {
	own, web := s.newHost("own"), s.newHost("web1")
	s.installShell(own)
	s.start(nil)
	command := s.printed(s.heading, "serf run -all sh")
	own.expect(command, 0, `ok +own`, `ok +web1`, `(?s)% /var\n.*% /var\n`)
	web.expect(command, 1, `denied +own`, `denied +web1`)

	// A shell may read several KiB of its input before it runs the first command.
	own.write("/root/script", "set -e\necho migrating\ncat >/dev/null\n"+strings.Repeat("# comment\n", 1000)+"echo restarting\nexit 3\n")
	own.expect("serf run -node=web1 -payload-file=script sh", 2, `failed +web1 .*exit status 3\n.*migrating\n.*restarting\n`)

	web.write("/root/journal", web.Log())
	search := strings.Replace(s.printed(logSection, "sudo journalctl"), "sudo journalctl -u serf", "cat journal", 1)
	web.expect(search, 0, `Run 'sh' \w+ started by alice \(SHA256:.*\) from [\d.]+: "df /var"`, `Run 'sh' \w+ finished after .*: exit status 0`)

	own.sh(strings.TrimSpace(s.printed(followSection, "serf run -node")) + " >followed 2>&1 &")
	own.await("cat followed", `web1 > started\nweb1 \| procs`)
	own.expect(s.printed(followSection, "serf run -stop"), 0, `web1 .*stopped 1 script`)
	web.expect("pgrep -x vmstat", 1)

	web.Kill()
	own.expect(command, 2, `ok +own`, `unreachable +web1`)
}

// The purge works only on web1, and the restart breaks web2.
func testRollingRestart(s *site) {
	own, webs := s.newHost("own"), s.newWebServers(3)
	own.sh("mkdir .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519")
	addKey, _, _ := strings.Cut(s.printed(signedSection, "key="), "|")
	allow(own, addKey, webs...)
	key := strings.TrimSpace(own.read("/root/.ssh/id_ed25519.pub"))
	restricted := regexp.MustCompile(`ssh-\S+ AAAA\S+`).ReplaceAllString(s.printed(signedSection, "bob "), key)
	for _, h := range webs {
		h.write("/etc/serf/restart.json", s.printed(signedSection, "{"))
		h.write("/etc/serf/purge.json", `{"event_handlers": ["query:purge=/usr/local/bin/purge"]}`)
		h.write("/usr/local/bin/purge", "#!/bin/sh\necho 'purge: the cache is read-only'; exit 3\n")
		h.write("/usr/local/bin/sudo", "#!/bin/sh\nservice nginx restart >/dev/null\n")
	}
	webs[0].write("/usr/local/bin/purge", "#!/bin/sh\necho purged 212 files\n")
	webs[1].write("/usr/local/bin/sudo", "#!/bin/sh\nrm /srv/current/healthz\n")
	webs[2].write("/etc/serf/allowed_signers", restricted)
	webs[2].expect("serf agent -validate -config-dir=/etc/serf", 0, "bob may run restart until 2040")
	s.start(webs)

	purge := s.block(runIntroduction, "serf run")
	s.wantOutput(own.expect("exec 2>&1; "+purge.text, 2), purge.output)
	restart := strings.Replace(s.printed(s.heading, "serf run"), "-wait-healthy=1m", "-wait-healthy=8s -healthy-for=1s", 1)
	own.expect(restart, 2, `ok +web1`, `unhealthy +web2 .*check http: status`, `skipped +web3`)

	webs[2].leave()
	own.await("serf members -status=left", "web3")
	expect := s.block(selectSection, "serf run")
	s.wantOutput(own.expect(expect.text, 1), expect.output)
}

// systemctl replaces the agent of a host by a new process, as the packaged unit does.
const systemctl = `#!/bin/sh -eu
pid=$(pgrep -of '^serf agent')
command=$(tr '\0' ' ' </proc/$pid/cmdline)
kill -INT $pid
while grep -qs serf /proc/$pid/cmdline; do sleep 0.1; done
setsid $command >/root/agent.log 2>&1 &
until serf info >/dev/null; do kill -0 $!; sleep 0.1; done
echo restart >>/root/restarts
`

// shWithAgentUnit runs a script in which systemctl also knows the unit of the agent.
func (h *host) shWithAgentUnit(script string) {
	h.t.Helper()
	h.write("/root/restart-agent", systemctl)
	h.sh(`systemctl() {
		case $* in
		'restart serf') /root/restart-agent ;;
		'reload serf') kill -HUP "$(pgrep -of '^serf agent')" ;;
		'enable serf' | daemon-reload) ;;
		*) command systemctl "$@" ;;
		esac
	}
	` + script)
}

func testRestart(s *site) {
	first, own, last := s.newHost("db1"), s.newHost("own"), s.newHost("web1")
	s.installShell(own)
	s.install(s.heading, own)
	// This site has no load balancer to wait for.
	own.sh("sed -i 's/sleep 15 /sleep 0 /' /usr/local/bin/restart-agents")
	for _, h := range s.hosts {
		h.write("/usr/local/bin/systemctl", systemctl)
	}
	s.start(nil)
	command := s.printed(s.heading, "restart-agents")
	own.expect(command, 0, `(?s)ok +db1 .*Serf v.*ok +own .*Serf v.*ok +web1 .*Serf v`)
	for _, h := range s.hosts {
		h.expect("cat restarts", 0, "^restart\n$")
		h.await("serf members | grep -c alive", "^3\n")
	}

	first.write("/etc/serf/broken.json", "{")
	own.expect(strings.Replace(command, "60", "5", 1), 1, `db1 has not come back.*\n$`)
	own.expect("cat restarts", 0, "^restart\n$")
	last.expect("cat restarts", 0, "^restart\n$")
}

func testMonitoring(s *site) {
	webs, db, mail := s.newWebServers(1), s.newHost("db1"), s.newHost("mail1")
	s.install(s.heading, s.hosts...)
	s.start(webs)
	job := s.cronJob(s.heading)
	db.expect(job, 0, "^$")

	webs[0].setHealthy(false)
	db.sh("head -c 30M /dev/zero >/var/tmp/large")
	mail.Kill()
	webs[0].AwaitLog(s, "Check 'http' is down")
	db.await(job, "http is down")
	db.expect(job, 0, `failed +web1`, `failed +db1`, `/var is 9\d% full`, `unreachable +mail1`)

	webs[0].sh("serf tags -set drain_http=disk")
	db.expect(job, 0, `ok +web1`)
	webs[0].write("/usr/local/bin/install-http", "#!/bin/sh\nsleep infinity\n")
	webs[0].sh("install-http >/dev/null 2>&1 &")
	db.expect(job, 0, `ok +web1`)
	webs[0].sh("sed -i 's/--older 300/--older 1/' /usr/local/bin/health")
	db.await(job, `(?s)failed +web1.*a deploy has run for`)
	db.sh("serf force-leave -prune mail1")
	db.await(job, `(?s)/var is 9\d% full.*Expected at least 3 members, but found 2: db1, web1`)
}
