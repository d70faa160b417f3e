//go:build real

package dist

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
)

// testTimeout limits how long a test waits for something that takes a moment on an idle machine.
const testTimeout = time.Minute

// host is a copy of this machine, or of the system in TEST_HOST_TREE, with its own systemd, files,
// processes and network. See testdata/host.
type host struct {
	t   *testing.T
	pid string // of its systemd
}

// newHost starts a host. Debian's serf is installed there, but not enabled or running.
func newHost(t *testing.T) *host {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("the test needs root, to install packages")
	}
	if version, _ := exec.Command("dpkg-query", "-W", "-f=${Version}", "serf").Output(); !bytes.Contains(version, []byte("-")) {
		t.Fatalf("installed version of serf: got %q, want Debian's; run apt-get install serf", version)
	}
	log := new(process.Output)
	cmd := exec.Command("testdata/host", t.TempDir())
	cmd.Stderr = log
	stdin, err1 := cmd.StdinPipe()
	stdout, err2 := cmd.StdoutPipe()
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stdin.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("end of the host: %v\n%s", err, log)
		}
	})
	pid, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatalf("start of the host: %v\n%s", err, log)
	}
	h := &host{t: t, pid: strings.TrimSpace(pid)}
	h.waitFor("systemctl is-system-running")
	h.run("install -d /opt/serf && cat >/opt/serf/new.deb", packageFile(t))
	return h
}

// ignoredNegation matches a negated command that is not the last one. Its failure does not end
// "sh -e".
var ignoredNegation = regexp.MustCompile(`(^|[;\n])\s*! [^;\n]*[;\n]\s*\S`)

// try runs a shell script as root and returns its output and status. input is a file to read, if
// any.
func (h *host) try(script string, input ...string) (output string, status int) {
	h.t.Helper()
	if ignoredNegation.MatchString(script) {
		h.t.Fatalf("%s: the shell would ignore the result of the command after \"!\"; run it separately", script)
	}
	cmd := exec.Command("nsenter", "--target", h.pid, "--all", "--root", "--wd", "env", "-i",
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "sh", "-ec", script)
	cmd.WaitDelay = time.Second // for a background process that keeps the output open
	if len(input) > 0 {
		f, err := os.Open(input[0])
		if err != nil {
			h.t.Fatal(err)
		}
		defer f.Close()
		cmd.Stdin = f
	}
	out, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState == nil {
		h.t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// run runs a shell script that must succeed.
func (h *host) run(script string, input ...string) string {
	h.t.Helper()
	output, status := h.try(script, input...)
	if status != 0 {
		journal, _ := h.try("systemctl status --no-pager --lines=0 serf; journalctl --no-pager --lines=40 --unit=serf")
		h.t.Fatalf("%s: exit status %d\n%s\n%s", script, status, output, journal)
	}
	return output
}

// waitFor repeats a shell script until it succeeds.
func (h *host) waitFor(script string) {
	h.t.Helper()
	var output string
	if !process.Poll(testTimeout, 100*time.Millisecond, func() bool {
		var status int
		output, status = h.try(script)
		return status == 0
	}) {
		journal, _ := h.try("systemctl status --no-pager --lines=0 serf; journalctl --no-pager --lines=40 --unit=serf")
		h.t.Fatalf("%s: still fails after %v\n%s\n%s", script, testTimeout, output, journal)
	}
}

// wants checks that text contains all parts.
func (h *host) wants(text string, parts ...string) {
	h.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			h.t.Errorf("got %q, want %q in it", text, part)
		}
	}
}

// install installs the new package.
const install = "dpkg --force-unsafe-io --install /opt/serf/new.deb"

// packageFile returns the path of the package that "make deb" built.
func packageFile(t *testing.T) string {
	t.Helper()
	found, err := filepath.Glob("../../../bin/serf_*.deb")
	if err != nil || len(found) != 1 {
		t.Fatalf("packages in bin: got %v, %v, want one; run make check-deb", found, err)
	}
	path, err := filepath.Abs(found[0])
	if err != nil {
		t.Fatal(err)
	}
	return path
}
