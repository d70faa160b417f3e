//go:build real

package run

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// script writes a shell script that runs in the directory of s, and returns its path.
func (s *site) script(name, text string) string {
	// The file cannot be executed while a fork of a parallel test has it open for writing.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	s.write(name, fmt.Sprintf("#!/bin/sh\ncd '%s'\n%s\n", s.dir, text))
	testutil.Require(s.t, os.Chmod(s.path(name), 0o755))
	return s.path(name)
}

// running returns how many process IDs the file has, and how many of these processes still run.
func (s *site) running(file string) (started, running int) {
	content, _ := os.ReadFile(s.path(file))
	for pid := range strings.FieldsSeq(string(content)) {
		started++
		if stat, err := os.ReadFile("/proc/" + pid + "/stat"); err == nil && !strings.Contains(string(stat), ") Z ") {
			running++
		}
	}
	return started, running
}

// newSudoSite returns a site whose directory all users can use.
func newSudoSite(t *testing.T) *site {
	dir, err := os.MkdirTemp("", "sudo")
	testutil.Require(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	testutil.Require(t, os.Chmod(dir, 0o777|os.ModeSticky))
	s := &site{Cluster: process.NewCluster(t), t: t, dir: dir, env: []string{"PATH=" + os.Getenv("PATH")}}
	s.write("starts", "")
	return s
}

// startWithSudo starts an agent of an ordinary user who may run the scripts of s as root. That rule
// exists only in the mount namespace of the agent.
func (s *site) startWithSudo(args ...string) *process.Agent {
	s.write("sudoers", "Defaults !fqdn, !syslog, !pam_session, !pam_acct_mgmt\nnobody ALL=(root) NOPASSWD: "+s.dir+"/\n"+s.sudoers)
	s.tool("install", process.Ours, "serf")
	a := s.Add(s.path("serf"), args...)
	a.Wrapper = []string{"unshare", "--mount", "sh", "-c",
		`mount --bind "$0" /etc/sudoers && exec setpriv --reuid=nobody --regid=nogroup --clear-groups --pdeathsig=KILL "$@"`, s.path("sudoers")}
	s.Join(a)
	a.Wrapper = nil
	return a
}

func TestScriptUnderSudoHasEndedWhenItIsKilled(t *testing.T) {
	t.Parallel()
	s := newSudoSite(t)
	obeys := s.script("obeys", "echo $$ >> obeys.pids; exec sleep 600")
	ignores := s.script("ignores", "trap '' TERM; echo $$ >> ignores.pids; "+untilReleased)
	a := s.startWithSudo("-handler-timeout=2s", "-event-handler=query:obeys=sudo -n "+obeys, "-event-handler=query:ignores=sudo -n "+ignores)

	_, _, wait := s.background("-node=n1", "ignores")
	s.run(2, args("-node=n1 obeys"), `failed +n1 .* killed after handler_timeout of 2s`)
	if started, running := s.running("obeys.pids"); started != 1 || running != 0 {
		t.Errorf("%d of %d scripts run after their outcome", running, started)
	}

	a.AwaitLog(t, "has processes that cannot be killed")
	s.wantLines(a.Run(t, "doctor", "-quick").Stdout, `warn +handlers +the handler for query:ignores .* cannot be killed.*`)
	s.run(1, args("-node=n1 ignores"), `busy +n1 .*`)
	s.release()
	wait(2, `failed +n1 .* killed after handler_timeout of 2s`)
	if started, running := s.running("ignores.pids"); started != 1 || running != 0 {
		t.Errorf("%d of %d scripts run after their outcome", running, started)
	}
}

func TestStopUnderSudoEndsTheScriptOrNamesItsRest(t *testing.T) {
	t.Parallel()
	s := newSudoSite(t)
	const purge = "/usr/local/bin/purge"
	// The shell waits for a command, as each deploy script does.
	waits := func(name, prefix string) string {
		return s.script(name, prefix+"sh -c 'echo $$ >> "+name+".pids; "+untilReleased+"'; true")
	}
	plain, obeys, ignores := waits("plain", ""), waits("obeys", ""), waits("ignores", "trap '' TERM; ")
	const manual = "../../../docs/reference/handlers.md"
	page, err := os.ReadFile(manual)
	testutil.Require(t, err)
	handler, rule := regexp.MustCompile(`query:purge=sudo [^"]*`).Find(page), testutil.ManualExample(t, manual, "_serf ALL=")
	flags := []string{"-event-handler=query:plain=sudo -n " + plain}
	for _, script := range []string{obeys, ignores} {
		r := strings.NewReplacer(purge, script, "_serf", "nobody", ":purge", ":"+filepath.Base(script))
		s.sudoers += r.Replace(rule)
		flags = append(flags, "-event-handler="+r.Replace(string(handler)))
	}
	a := s.startWithSudo(flags...)
	start := func(name string) func(int, ...string) {
		_, _, wait := s.background("-all", name)
		s.await(name+" runs", func() bool { _, running := s.running(name + ".pids"); return running == 1 })
		return wait
	}

	waitPlain := start("plain")
	_, _, waitStop := s.background(args("-all -stop plain")...)
	for _, name := range []string{"obeys", "ignores"} {
		wait := start(name)
		s.run(0, args("-all -stop "+name), `ok +n1 .* stopped 1 script`)
		if _, running := s.running(name + ".pids"); running > 0 {
			t.Errorf("the command of %s still runs", name)
		}
		wait(2, `failed +n1 .* stopped by serf run -stop`)
	}
	named := `; process IDs:( \d+)* ` + strings.TrimSpace(s.read("plain.pids")) + `( \d+)*`
	waitStop(2, `failed +n1 .* a script is still running after 30s`+named)
	s.wantLines(a.Log(), `.* has processes that cannot be killed; its handler is busy until they exit`+named)
	s.release()
	waitPlain(2, `failed +n1 .* stopped by serf run -stop`)
}

func TestProgramsCanCreateTheirProcessGroup(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	const program = `perl -e 'setpgrp(0, 0) or die $!'`
	a := s.Start(1, process.Ours, "-event-handler=query:x=exec "+program, "-tag=port_x=1", "-check=x=exec:"+program)[0]
	s.run(0, args("-all x"), `ok +n1 .*`)
	s.awaitCheck(a, "x", "up")
}

func TestStopEndsTheCommandOfSu(t *testing.T) {
	t.Parallel()
	s := newSudoSite(t)
	s.Start(1, process.Ours, s.handler("query:sh"))
	_, _, wait := s.background(args("-all sh", `su nobody -s /bin/sh -c 'sleep 600 & echo $! >su.pids; wait'`)...)
	s.await("the command runs", func() bool { _, running := s.running("su.pids"); return running == 1 })
	s.run(0, args("-all -stop sh"), `ok +n1 .* stopped 1 script`)
	if _, running := s.running("su.pids"); running > 0 {
		t.Error("the command of su still runs")
	}
	wait(2, `failed +n1 .* stopped by serf run -stop`)
}

func TestChecksAndListsLeaveNoProcesses(t *testing.T) {
	t.Parallel()
	s := newSudoSite(t)
	hang := s.script("hang", `echo $$ >> "$1"; exec sleep 600`)
	checks := map[string]string{
		"sudo":       "sudo -n " + hang + " sudo.pids",
		"timeout":    s.script("with timeout", "timeout 600 ./hang timeout.pids; exit 0"),
		"background": s.script("background", "sleep 600 & echo $! >> background.pids"),
		"lock":       s.script("lock", "mkdir locked || exit 1; trap 'rmdir locked; exit 1' TERM; ./hang lock.pids & wait"),
		"stuck":      "sudo -n " + s.script("stuck", "trap '' TERM; echo $$ >> stuck.pids; "+untilReleased),
	}
	checks["timeout"] = strconv.Quote(checks["timeout"])
	flags := []string{"-check-interval=1s", "-retry-join=exec:" + s.script("list", "sleep 600 & echo $! >> list.pids")}
	for name, command := range checks {
		flags = append(flags, "-tag=port_"+name+"=1", "-check="+name+"=exec:"+command)
	}
	a := s.startWithSudo(flags...)
	for name, attempts := range map[string]int{"sudo": 4, "timeout": 4, "background": 4, "lock": 4, "list": 1} {
		s.await(name+" has run, and nothing of earlier attempts is left", func() bool {
			started, running := s.running(name + ".pids")
			return started >= attempts && running <= min(1, attempts-1)
		})
	}
	s.awaitCheck(a, "background", "up")
	s.awaitCheck(a, "stuck", "down: processes from an earlier attempt are still running")
	if started, _ := s.running("stuck.pids"); started != 1 {
		t.Errorf("%d attempts have started while the first one runs", started)
	}
	s.release()
	s.awaitCheck(a, "stuck", "up")
	_, err := a.Stop(os.Interrupt, process.Timeout)
	testutil.Require(t, err)
	for name := range checks {
		if _, running := s.running(name + ".pids"); running > 0 {
			t.Errorf("%d processes of %s have survived the agent", running, name)
		}
	}
}

func TestListThatCannotBeKilledDoesNotBlockTheExit(t *testing.T) {
	t.Parallel()
	s := newSudoSite(t)
	a := s.startWithSudo("-retry-join=exec:sudo -n " + s.script("list", "trap '' TERM; echo $$ >> list.pids; "+untilReleased))
	s.await("the program runs", func() bool { _, running := s.running("list.pids"); return running == 1 })
	_, err := a.Stop(os.Interrupt, process.Timeout)
	testutil.Require(t, err)
	s.release()
	s.await("the program has exited", func() bool { _, running := s.running("list.pids"); return running == 0 })
}

func TestHintSelectsAnyNameInAnyShell(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.Start(1, process.Ours, "-event-handler=query:x=true")
	names := []string{`a\'; touch ran; #`, "db\t1", "-%s\n\"$(touch ran)\u202e!x", "=ls"}
	for _, name := range names {
		s.Start(1, process.Ours, "-node="+name)
	}
	r, err := process.Run(s.command("-all", "-batch=5", "-keep-going", "x"))
	testutil.Require(t, err)
	s.check(r.Status, 2, r.Stdout+r.Stderr, `hint: to retry the rest, .*`)
	_, flags, _ := strings.Cut(r.Stderr, "select them with ")
	flags, _, _ = strings.Cut(flags, "\n")
	for _, shell := range []string{"sh", "bash", "zsh", "fish"} {
		cmd := exec.Command(shell, "-c", fmt.Sprintf("%s run -rpc-addr=%s %s x", process.Ours, s.Agents[0].RPC, flags))
		cmd.Dir, cmd.Env = s.dir, s.env
		out, _ := cmd.CombinedOutput()
		if _, err := os.Stat(s.path("ran")); err == nil || !strings.Contains(string(out), "4 no-handler") {
			t.Errorf("%s with %s: has run a name: %v\n%s", shell, flags, err == nil, out)
		}
	}
}

func TestFaultsOfKeysAreNamed(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	a := s.Start(1, process.Ours, s.signed()...)[0]
	key, public := s.read(".ssh/id_ed25519"), s.read(".ssh/id_ed25519.pub")
	testutil.Require(t, os.Remove(s.path(".ssh/id_ed25519.pub")))
	s.run(0, args("-all sh"), `Signed by alice .*`)

	for _, c := range [][2]string{
		{strings.ReplaceAll(key, "\n", "\r\n"), "the file has Windows line endings; .*"},
		{strings.ReplaceAll(key, "\n", " "), "the file is not a key that OpenSSH can read; .*"},
		{strings.TrimSpace(key), "the file does not end with a newline; add one with: echo >> ci.key"},
	} {
		testutil.Require(t, os.WriteFile(s.path("ci.key"), []byte(c[0]), 0o600))
		s.run(1, args("-all -i ci.key sh"), "Error signing with ci.key: "+c[1])
	}
	s.tool("sh", "-c", "echo >> ci.key")
	s.run(0, args("-all -i ci.key sh"))

	s.write("allowed", `alice namespaces="git" `+public+`bob valid-before="20200101Z" `+s.newKey("bob", "-t", "ed25519")+
		"carol "+strings.TrimSpace(s.newKey("pem", "-t", "rsa", "-m", "PEM"))+` namespaces="git"`)
	const git = `has namespaces="git", which does not allow serf:sh`
	s.run(1, args("-all -i ci.key sh"), `denied +n1 +key is not allowed: line 1 of allowed_signers_file `+git, `hint: to allow the key.*`)
	s.run(1, args("-all -i bob sh"), `denied +n1 +key is not allowed: line 2 of allowed_signers_file expired at 2020-01-01 .*`)
	a.AwaitLog(t, "expired at 2020-01-01")
	testutil.Require(t, os.Remove(s.path("pem.pub")))
	s.run(1, args("-all -i pem sh"), `Error signing with pem: .* create it with: ssh-keygen -y -f pem > pem.pub`)
	s.tool("sh", "-c", "ssh-keygen -y -f pem > pem.pub")
	s.run(0, args("-all -i pem sh"), `Signed by carol .*`)
	r, err := process.Run(exec.Command(process.Ours, append(args("agent -validate -bind=127.0.0.1"), s.signed()...)...))
	testutil.Require(t, err)
	s.check(r.Status, 0, r.Stdout, `.*allowed:1: alice cannot run anything: the line `+git, `.*allowed:3: carol may run sh`)
}

func TestKeyInAFileSignsWhileSSHAgentIsHung(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.Start(1, process.Ours, s.signed("-handler-concurrency=2")...)
	hung, err := net.Listen("unix", s.path("sock"))
	testutil.Require(t, err)
	defer hung.Close()
	s.env = append(s.env, "SSH_AUTH_SOCK="+s.path("sock"))
	_, _, wait := s.background(args("-all -i .ssh/id_ed25519 sh")...)
	s.run(0, args("-all sh"), `warning: ssh-agent did not respond .*`, `Signed by alice .*`)
	wait(0, `warning: ssh-agent did not respond .*`, `Signed by alice .*`)
}

func TestProcessOneOfAContainerReapsOrphans(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	a := s.Add(process.Ours, s.handler("query:sh"))
	a.Wrapper = []string{"unshare", "--pid", "--mount-proc", "--kill-child"}
	s.Join(a)
	a.Wrapper = nil
	const script = `orphan=$(sleep 0.1 >/dev/null & echo $!); while [ -e /proc/$orphan ]; do sleep 0.05; done; exit 3`
	s.run(2, args("-all -timeout=30s sh", script), `failed +n1 .* exit status 3`)
}
