//go:build real

package recipes

import "strings"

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
	own, db := s.newHost("own"), s.newHost("db1")
	s.installShell(own)
	s.start(nil)
	command := s.printed(s.heading, "serf run -all sh")
	own.expect(command, 0, `ok +own`, `ok +db1`, `(?s)% /var\n.*% /var\n`)
	db.expect(command, 1, `denied +own`, `denied +db1`)

	// A shell may read several KiB of its input before it runs the first command.
	own.write("/root/script", "set -e\necho migrating\ncat >/dev/null\n"+strings.Repeat("# comment\n", 1000)+"echo restarting\nexit 3\n")
	own.expect("serf run -node=db1 -payload-file=script sh", 2, `failed +db1 .*exit status 3\n.*migrating\n.*restarting\n`)

	own.expect("serf run -all -timeout=1ms sh 'tail -f /dev/null'", 2, "2 unknown")
	own.expect(s.printed(s.heading, "serf run -all -stop"), 0, `db1 .*stopped 1 script`, `own .*stopped 1 script`)
	db.expect("pgrep -x tail", 1)

	db.Kill()
	own.expect(command, 2, `ok +own`, `unreachable +db1`)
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

func testRestart(s *site) {
	first, own, last := s.newHost("db1"), s.newHost("own"), s.newHost("web1")
	s.installShell(own)
	s.install(s.heading, own)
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
