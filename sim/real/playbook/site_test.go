//go:build real

package playbook

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
)

// runTimeout limits the wait for a run of the playbook to reach a step. It ends only a hang.
const runTimeout = 10 * time.Minute

// site is a set of hosts, and a folder that stands for the operator's clone. See testdata/rig.
type site struct {
	t         *testing.T
	dir, repo string
	hosts     []string
}

// newSite starts bare hosts, and writes the manual's inventory for agents alone.
func newSite(t *testing.T, hosts ...string) *site {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("the test needs root, to start hosts")
	}
	s := &site{t: t, hosts: hosts}
	var err error
	s.repo, err = filepath.Abs(root)
	s.must(err)
	s.dir, err = os.MkdirTemp("", "site") // t.TempDir is too long for the sockets of SSH
	s.must(err)
	t.Cleanup(func() { os.RemoveAll(s.dir) })

	rig, log := exec.Command("testdata/rig", append([]string{s.dir}, hosts...)...), new(process.Output)
	rig.Stderr = log
	alive, err := rig.StdinPipe()
	s.must(err)
	ready, err := rig.StdoutPipe()
	s.must(err)
	s.must(rig.Start())
	t.Cleanup(func() {
		alive.Close()
		if err := rig.Wait(); err != nil {
			t.Errorf("rig: %v\n%s", err, log)
		}
	})
	_, err = bufio.NewReader(ready).ReadString('\n')
	s.must(err)

	s.local(`ln -s "$REPO/cmd" .; mkdir bin; cp "$REPO"/bin/serf_*_$(dpkg --print-architecture).deb bin/serf_1_amd64.deb`)
	s.write("inventory.yml", s.block("reference/ansible.md", "write `inventory.yml`"))
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// step runs a subtest that later steps depend on.
func (s *site) step(name string, test func(s *site)) {
	hasPassed := s.t.Run(name, func(t *testing.T) { test(&site{t, s.dir, s.repo, s.hosts}) })
	if !hasPassed {
		s.t.FailNow()
	}
}

// block returns the first code block after a text on a page of the manual.
func (s *site) block(page, after string) string {
	s.t.Helper()
	return blockAfter(s.t, page, after)
}

func (s *site) write(name, text string) {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	s.must(os.MkdirAll(filepath.Dir(path), 0o700))
	s.must(os.WriteFile(path, []byte(text), 0o600))
}

// edit replaces a text in the inventory.
func (s *site) edit(before, after string) {
	s.t.Helper()
	s.editFile("inventory.yml", before, after)
}

func (s *site) editFile(name, before, after string) {
	s.t.Helper()
	text := s.local("cat " + name)
	s.wants(text, before)
	s.write(name, strings.Replace(text, before, after, 1))
}

// command returns a shell script that runs on the controller.
func (s *site) command(script string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), s.dir+"/controller", "sh", "-ec", script)
	cmd.Dir, cmd.WaitDelay = s.dir, time.Minute
	cmd.Env = append(cmd.Environ(), "REPO="+s.repo, "ANSIBLE_TIMEOUT=120", "ANSIBLE_LOG_PATH="+s.dir+"/ansible.log")
	return cmd
}

func (s *site) output(cmd *exec.Cmd) string {
	s.t.Helper()
	output, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", cmd, err, output)
	}
	return string(output)
}

// local runs a script on the controller. The script must succeed.
func (s *site) local(script string) string {
	s.t.Helper()
	return s.output(s.command(script))
}

// on runs a script as root on each of the hosts, which spaces separate. The script must succeed.
func (s *site) on(hosts, script string) (output string) {
	s.t.Helper()
	for host := range strings.FieldsSeq(hosts) {
		output += s.output(exec.Command(s.dir+"/on/"+host, script))
	}
	return output
}

// put writes a file on each of the hosts.
func (s *site) put(hosts, path, text string) {
	s.t.Helper()
	s.on(hosts, fmt.Sprintf("cat >%s <<'END'\n%s\nEND", path, text))
}

// await repeats a script on a host until the script succeeds.
func (s *site) await(host, script string) {
	s.t.Helper()
	process.Await(s.t, runTimeout, 300*time.Millisecond, script, func() error {
		return exec.Command(s.dir+"/on/"+host, script).Run()
	})
}

// playbook returns the guide's command with additional flags.
func (s *site) playbook(flags string) string {
	lines := strings.Split(strings.TrimSpace(s.block("ansible.md", "### 3. Set up the hosts")), "\n")
	return "exec " + lines[len(lines)-1] + " " + flags
}

// play runs the playbook, which must succeed.
func (s *site) play(flags string) string {
	s.t.Helper()
	return s.local(s.playbook(flags))
}

// start starts a script on the controller. wait returns its result.
func (s *site) start(script string) (output *process.Output, wait func() error) {
	cmd, output := s.command(script), new(process.Output)
	cmd.Stdout, cmd.Stderr = output, output
	s.must(cmd.Start())
	return output, func() error {
		if err := cmd.Wait(); err != nil {
			return fmt.Errorf("%s: %w\n%s", script, err, output)
		}
		return nil
	}
}

// fails runs the playbook, which must fail with all the messages.
func (s *site) fails(flags string, messages ...string) string {
	s.t.Helper()
	output, err := s.command(s.playbook(flags)).CombinedOutput()
	if err == nil {
		s.t.Fatalf("the run has succeeded, want %q:\n%s", messages, output)
	}
	s.wants(string(output), messages...)
	s.lacks(string(output), "Traceback")
	return string(output)
}

// rejects is like fails, but the run must also change no host.
func (s *site) rejects(flags string, messages ...string) (output string) {
	s.t.Helper()
	s.keeps(strings.Join(s.hosts, " "), func() { output = s.fails(flags, messages...) })
	return output
}

// keeps requires that an action changes neither package, files, tags nor process of the hosts.
func (s *site) keeps(hosts string, action func()) {
	s.t.Helper()
	const state = `set +e; hostname; dpkg-query -W serf; systemctl show -p InvocationID serf
		find /etc/serf /etc/systemd/system/serf.service.d /var/lib/serf/tags.json -type f -printf '%p %C@\n'; true`
	before := s.on(hosts, state)
	action()
	if after := s.on(hosts, state); after != before {
		s.t.Errorf("the hosts have changed from\n%s\nto\n%s", before, after)
	}
}

func (s *site) wants(text string, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			s.t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

func (s *site) lacks(text string, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if i := strings.Index(text, part); i >= 0 {
			s.t.Errorf("want no %q, got it after:\n%s", part, text[max(0, i-500):i])
		}
	}
}

func (s *site) wantsMembers(n int) {
	s.t.Helper()
	if got := s.on("lb1", "serf members -strict -status=alive"); strings.Count(got, "\n") != n {
		s.t.Errorf("want %d members, got:\n%s", n, got)
	}
}

// repack gives the package another version, after a script has changed its files.
func (s *site) repack(version, script string) {
	s.t.Helper()
	s.local(`rm -rf tree; dpkg-deb --raw-extract bin/*.deb tree; (cd tree; ` + script + `)
		sed -i 's/^Version: .*/Version: ` + version + `/' tree/DEBIAN/control
		dpkg-deb -Znone --build tree bin/*.deb`)
}

// newVersion replaces the package by one whose program has the version 99.0.0.
func (s *site) newVersion() {
	s.t.Helper()
	s.repack("99.0.0", `make -C "$REPO" program VERSION=99.0.0 PROGRAM="$PWD/usr/bin/serf"`)
}

// rotate replaces the key of the cluster, and returns the new one.
func (s *site) rotate(host string) string {
	s.t.Helper()
	key := s.on(host, "umask 077; serf keygen | tee /root/new.key")
	s.await(host, "serf keys -rotate=- -key-file=/root/new.key")
	return strings.TrimSpace(key)
}

// wantsSecret requires that a text is in no journal, where sudo logs the command lines, and in none
// of Ansible's files, which include its output.
func (s *site) wantsSecret(text string) {
	s.t.Helper()
	s.lacks(s.on(strings.Join(s.hosts, " "), "journalctl --all -o export; find /home/admin -type f -exec cat {} +"), text)
	s.lacks(s.local("find ansible.log ansible -type f -exec cat {} +"), text)
}
