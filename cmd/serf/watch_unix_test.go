//go:build unix

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"serf/sim/testutil"
)

// terminal is a shell in a window of tmux.
type terminal struct {
	t      *testing.T
	socket string
}

// newTerminal starts a shell with additional environment variables.
func newTerminal(t *testing.T, width, height int, env ...string) *terminal {
	t.Helper()
	testutil.NeedPrograms(t, "tmux", "bash", "clear")
	w := &terminal{t, filepath.Join(testutil.ShortTempDir(t), "socket")}
	t.Cleanup(func() { w.tmux("kill-server") })
	args := []string{"new-session", "-d", "-x", fmt.Sprint(width), "-y", fmt.Sprint(height), "env", "PS1=shell$ ", "LC_ALL=C.UTF-8"}
	w.tmux(append(append(args, env...), "bash", "--norc", "--noprofile")...)
	w.shows(`^shell\$`)
	return w
}

// tmux runs a command on the private server of this terminal and returns its output.
func (w *terminal) tmux(args ...string) string {
	w.t.Helper()
	out, err := exec.Command("tmux", append([]string{"-S", w.socket, "-f", "/dev/null", "-u"}, args...)...).CombinedOutput()
	if err != nil {
		w.t.Fatalf("tmux %v: %v\n%s", args, err, out)
	}
	return string(out)
}

// run types a command line and Enter.
func (w *terminal) run(line string) { w.tmux("send-keys", line, "Enter") }

// shows waits until the window matches expr and returns its text.
func (w *terminal) shows(expr string) string {
	w.t.Helper()
	re := regexp.MustCompile("(?m)" + expr)
	text := ""
	defer func() {
		if w.t.Failed() {
			w.t.Logf("the window shows\n%s", text)
		}
	}()
	testutil.Eventually(w.t, "the window shows "+expr, func() bool {
		text = w.tmux("capture-pane", "-p")
		return re.MatchString(text)
	})
	return text
}

// mode returns a checksum of the mode of the terminal, and whether it has its normal screen and a
// cursor.
func (w *terminal) mode() string {
	w.t.Helper()
	w.run("clear; stty -g | cksum")
	sum := regexp.MustCompile(`(?m)^\d+ \d+$`).FindString(w.shows(`^\d+ \d+$`))
	return sum + w.tmux("display-message", "-p", ", alternate screen #{alternate_on}, cursor #{cursor_flag}, wrap #{wrap_flag}")
}

// needJobControl skips the rest of the test if Ctrl-Z does not suspend a program.
func needJobControl(t *testing.T) {
	t.Helper()
	w := newTerminal(t, 80, 24)
	w.run("sh -c 'echo ready; read line'; echo status $?.")
	w.shows(`^ready$`)
	w.tmux("send-keys", "C-z", "Enter")
	if !strings.Contains(w.shows(`status \d+\.`), "Stopped") {
		testutil.NeedFeature(t, "job control", errors.New("a shell ignores Ctrl-Z"))
	}
}

// alone matches the first lines of the view of an agent without peers.
const alone = `\AThis agent is the only member.*\nNext: to join other members.*\n`

func TestWatchFollowsClusterInTerminal(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1")
	defer n1.stop()
	m := n1.awaitOutput(t, banner)
	if out, err := exec.Command("serf", "event", "-rpc-addr="+m[2], "deploy", "v1.2").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n1.awaitOutput(t, "Received event: user-event: deploy")
	w := newTerminal(t, 80, 24)
	w.run("serf watch -rpc-addr=" + m[2])
	w.shows(alone + `1 alive {49}n1 · health 0 · \d\d:\d\d:\d\d\n-{80}\n` +
		`\d\d:\d\d:\d\d  user         deploy  v1\.2\n\d\d:\d\d:\d\d  member-join  n1\n\n{17}q quit\n\z`)
	n2 := startAgent(program{}, "n2", "-join="+m[1], "-tag", "role=web")
	defer n2.stop()
	w.shows(`\A2 alive (.*\n)*.*  member-join  (n1, )?n2$`)
	n2.awaitOutput(t, banner)
	n2.signals <- os.Interrupt
	w.shows(alone + `1 alive  1 left .*\nleft  n2  127\.0\.0\.1:\d+  \d+s  role=web\n-{80}\n\S+  member-leave +n2$`)
	w.tmux("resize-window", "-x", "40", "-y", "10")
	w.shows(alone + `1 alive  1 left .*\nleft  n2  127\.0\.0\.1:\d+  \d+s.*\n-{40}\n(.*\n){4}q quit\n\z`)

	n1.stop()
	n1.checkExit(t, 1)
	w.shows(`\AReconnecting to 127\.0\.0\.1:\d+: .*\n1 alive  1 left`)
	n1 = startAgent(program{}, "n1", "-rpc-addr="+m[2], "-tag", "release=2")
	defer n1.stop()
	w.shows(alone + `1 alive  .*\n(.*\n)*\S+  connected `)
	w.tmux("send-keys", "q")
	w.shows(`^shell\$ *$`)
}

func TestWatchRestoresTerminal(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1")
	defer n1.stop()
	addr := n1.awaitOutput(t, banner)[2]
	pidFile := filepath.Join(t.TempDir(), "pid")
	w := newTerminal(t, 80, 24)
	mode := w.mode()
	if !strings.HasSuffix(mode, ", alternate screen 0, cursor 1, wrap 1\n") {
		t.Fatalf("the terminal starts with %s", mode)
	}
	for _, tt := range []struct {
		name   string
		end    func()
		status int
	}{
		{"q", func() { w.tmux("send-keys", "q") }, 0},
		{"Ctrl-C", func() { w.tmux("send-keys", "C-c") }, 0},
		{"SIGTERM", func() { w.tmux("run-shell", "kill $(cat "+pidFile+")") }, 143},
		{`Ctrl-\`, func() { w.tmux("send-keys", `C-\`) }, 2},
		{"Ctrl-Z", func() {
			w.tmux("send-keys", "C-z")
			w.shows(`Stopped`)
			if got := w.mode(); got != mode {
				t.Errorf("the suspended terminal has %s, want %s", got, mode)
			}
			w.run("clear; fg; echo status $?.")
			w.shows(alone + `1 alive `)
			w.tmux("send-keys", "q")
		}, 0},
	} {
		if tt.name == "Ctrl-Z" {
			needJobControl(t)
		}
		w.run("clear; (echo $BASHPID >" + pidFile + "; exec serf watch -rpc-addr=" + addr + "); echo status $?.")
		w.shows(alone + `1 alive `)
		tt.end()
		w.shows(fmt.Sprintf(`^status %d\.$`, tt.status))
		if got := w.mode(); got != mode {
			t.Errorf("after %s the terminal has %s, want %s", tt.name, got, mode)
		}
	}
}

func TestWatchShowsThatItsAgentIsInDoubt(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1", "-retry-join=127.0.0.1:1")
	defer n1.stop()
	w := newTerminal(t, 80, 24)
	w.run("serf watch -rpc-addr=" + n1.awaitOutput(t, banner)[2])
	w.shows(`\AThis agent has not joined its cluster; run serf doctor\n1 alive `)
}

func TestWatchShowsThatItsAgentIsHung(t *testing.T) {
	t.Parallel()
	addr := "unix://" + testutil.ShortTempDir(t) + "/rpc"
	n1 := exec.Command("serf", "agent", "-node=n1", "-bind=127.0.0.1:0", "-rpc-addr="+addr)
	testutil.Require(t, n1.Start())
	defer func() {
		_ = n1.Process.Kill()
		_ = n1.Wait()
	}()
	testutil.Eventually(t, "the agent responds", func() bool {
		_, _, status := runOn(addr, false, "members")
		return status == 0
	})
	w := newTerminal(t, 80, 24)
	w.run("serf watch -rpc-timeout=1h -rpc-addr=" + addr)
	w.shows(alone + `1 alive `)
	testutil.Require(t, n1.Process.Signal(syscall.SIGSTOP))
	w.shows(`\ANo response from .*\n1 alive `)
	testutil.Require(t, n1.Process.Signal(syscall.SIGCONT))
	w.shows(alone + `1 alive `)
}

func TestWatchRespectsTerminalSettings(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1")
	defer n1.stop()
	addr := n1.awaitOutput(t, banner)[2]
	w := newTerminal(t, 80, 24)
	for variable, coloured := range map[string]bool{"NO_COLOR=": true, "NO_COLOR=1": false} {
		w.run("clear; " + variable + " serf watch -rpc-addr=" + addr)
		w.shows(alone + `1 alive `)
		if text := w.tmux("capture-pane", "-p", "-e"); strings.Contains(text, "\x1b[") != coloured {
			t.Errorf("%s: the window has %q", variable, text)
		}
		w.tmux("send-keys", "q")
		w.shows(`^shell\$`)
	}
	w.run("clear; TERM=dumb serf watch -rpc-addr=" + addr)
	awaitEvent(t, addr, func() string { return w.tmux("capture-pane", "-p") })
	if text := w.shows(`^\d{4}-\d\d-\d\dT\S+ +user +deploy`); strings.Contains(text, "q quit") {
		t.Errorf("a dumb terminal shows\n%s", text)
	}
}

// A command that waits for changes ends with the program that reads them, not with the next change.
func TestWaitingCommandsEndWithReader(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1")
	defer n1.stop()
	addr := n1.awaitOutput(t, banner)[2]
	for _, name := range []string{"watch", "monitor"} {
		cmd := exec.Command("serf", name, "-rpc-addr="+addr)
		var errs bytes.Buffer
		cmd.Stderr = &errs
		stdout, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		_ = stdout.Close()
		if err := cmd.Wait(); err != nil || errs.Len() > 0 {
			t.Errorf("%s: %v, printed %q", name, err, errs.String())
		}
	}
}
