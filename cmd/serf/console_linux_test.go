package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

// runAgentOn runs an agent whose standard output is f, closes that, and sends SIGHUP and SIGTERM.
// env is its environment.
func runAgentOn(t *testing.T, f *os.File, env map[string]string, args ...string) {
	t.Helper()
	signals := make(chan os.Signal, 2)
	p := &program{stdout: f, stderr: io.Discard, signals: signals, shortWaits: testTimeout, getenv: func(name string) string { return env[name] }}
	signals <- syscall.SIGHUP
	signals <- syscall.SIGTERM
	if status := p.run(t.Context(), append([]string{"agent", "-node=n1", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"}, args...)); status != 1 {
		t.Errorf("status %d, want 1", status)
	}
	_ = f.Close()
}

// socketPair returns two connected files.
func socketPair(t *testing.T) (ours, theirs *os.File) {
	t.Helper()
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	ours, theirs = os.NewFile(uintptr(fds[0]), "ours"), os.NewFile(uintptr(fds[1]), "theirs")
	t.Cleanup(func() { _ = ours.Close() })
	return ours, theirs
}

func TestSystemdJournalGetsPriorities(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"text", "json"} {
		ours, stdout := socketPair(t)
		var stat unix.Stat_t
		if err := unix.Fstat(int(stdout.Fd()), &stat); err != nil {
			t.Fatal(err)
		}
		env := map[string]string{"JOURNAL_STREAM": fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)}
		go runAgentOn(t, stdout, env, "-log-level=debug", "-retry-interval=1ms", "-retry-join=127.0.0.1:1", "-log-format="+format)
		priorities := map[string]string{"ERR": "<3>", "WARN": "<4>", "INFO": "<6>", "DEBUG": "<7>"}
		level := regexp.MustCompile(`^<.>(?:\[|\{.*"level":")([A-Z]+)`)
		seen := make(map[string]bool)
		for in := bufio.NewScanner(ours); in.Scan(); {
			line := in.Text()
			if !regexp.MustCompile("^<[3467]>").MatchString(line) {
				t.Errorf("a line without priority: %q", line)
			}
			if m := level.FindStringSubmatch(line); m != nil {
				seen[m[1]] = true
				if !strings.HasPrefix(line, priorities[m[1]]) {
					t.Errorf("wrong priority: %q", line)
				}
			}
			if format == "text" && timePattern.MatchString(line) {
				t.Errorf("a second time: %q", line)
			}
			if strings.Contains(line, "==> Warning") && !strings.HasPrefix(line, "<4>") {
				t.Errorf("wrong priority: %q", line)
			}
		}
		if !seen["WARN"] || !seen["INFO"] {
			t.Errorf("%s: only the levels %v were seen", format, seen)
		}
	}
}

// TestOtherOutputsGetNoPriorities runs an agent that inherited JOURNAL_STREAM, but whose output is
// redirected.
func TestOtherOutputsGetNoPriorities(t *testing.T) {
	t.Parallel()
	ours, stdout := socketPair(t)
	go runAgentOn(t, stdout, map[string]string{"JOURNAL_STREAM": "8:12345"})
	all, err := io.ReadAll(ours)
	if err != nil || !regexp.MustCompile(`(?m)^    \d{4}/\d\d/\d\d \d\d:\d\d:\d\d \[INFO\] agent: Serf agent starting$`).Match(all) {
		t.Errorf("got %v:\n%s", err, all)
	}
}

// openTerminal returns both sides of a new terminal.
func openTerminal(t *testing.T) (screen, stdout *os.File) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	testutil.NeedFeature(t, "terminals", err)
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	testutil.Require(t, err)
	testutil.Require(t, unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	stdout, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	testutil.Require(t, err)
	return screen, stdout
}

// firstLineWith runs a command that writes to stdout, and returns the first line on screen that
// contains text. It then stops the command, and closes both files.
func firstLineWith(t *testing.T, text string, screen, stdout *os.File, args []string) (found string) {
	ctx, cancel := context.WithCancel(testutil.HangContext(t))
	defer cancel()
	defer screen.Close()
	defer stdout.Close()
	const end = "\x00" // under gVisor, a read does not end when the other side is closed
	go func() {
		p := &program{stdin: strings.NewReader(""), stdout: stdout, stderr: io.Discard, signals: make(chan os.Signal),
			shortWaits: testTimeout, getenv: func(string) string { return "" }}
		p.run(ctx, args)
		fmt.Fprintln(stdout, end)
	}()
	for lines := bufio.NewScanner(screen); lines.Scan() && lines.Text() != end; {
		if found == "" && strings.Contains(lines.Text(), text) {
			found = lines.Text()
			cancel()
		}
	}
	return found
}

func TestJSONIsEscapedOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	const raw, escaped = "mark\u009b\x7f\u202e\U000e0041ö", `mark\u009b\u007f\u202e\udb40\udc41ö`
	n1 := startAgent(program{}, "n1", "-tag=a="+raw, "-event-handler=query:say=printf '"+raw+"'")
	defer n1.stop()
	addr := "-rpc-addr=" + n1.awaitOutput(t, banner)[2]
	for _, args := range [][]string{
		{"members", addr, "-format=json"},
		{"info", addr, "-format=json"},
		{"query", addr, "-format=json", "say"},
		{"run", addr, "-format=json", "-all", "say"},
		{"event", addr, "-format=json", "-payload-file=" + filepath.Join(t.TempDir(), raw), "fails"},
		{"agent", "-print-config", "-tag=a=" + raw},
		{"agent", "-log-format=json", "-node=" + raw, "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"},
	} {
		screen, stdout := openTerminal(t)
		if got := firstLineWith(t, "mark", screen, stdout, args); !strings.Contains(got, escaped) {
			t.Errorf("%q on a terminal: got %q, want %s", args, got, escaped)
		}
		screen, stdout, err := os.Pipe()
		testutil.Require(t, err)
		if got := firstLineWith(t, "mark", screen, stdout, args); !strings.Contains(got, raw) {
			t.Errorf("%q in a pipe: got %q, want %q", args, got, raw)
		}
	}

	screen, stdout := openTerminal(t)
	defer screen.Close()
	defer stdout.Close()
	(&monitorPrinter{w: stdout, json: true}).object(raw)
	got, err := bufio.NewReader(screen).ReadString('\r')
	testutil.Require(t, err)
	testutil.Want(t, "line of serf monitor", got, `"`+escaped+"\"\r")
}

// The log has no colours, because the terminals of containers are recorded.
func TestLogOnATerminalIsPlainText(t *testing.T) {
	t.Parallel()
	terminal, stdout := openTerminal(t)
	defer terminal.Close()
	// Under gVisor, a read does not end when the other side is closed, so a byte marks the end.
	marker, err := os.OpenFile(stdout.Name(), os.O_WRONLY|unix.O_NOCTTY, 0)
	testutil.Require(t, err)
	defer marker.Close()
	go func() {
		runAgentOn(t, stdout, map[string]string{"TERM": "xterm"})
		_, _ = marker.Write([]byte{0})
	}()
	all, err := bufio.NewReader(terminal).ReadBytes(0)
	testutil.Require(t, err)
	for _, want := range []string{" [WARN] serf: ", " [INFO] agent: "} {
		if !strings.Contains(string(all), want) {
			t.Errorf("no %q in\n%q", want, all)
		}
	}
	if strings.Contains(string(all), "\x1b") {
		t.Errorf("control codes in %q", all)
	}
}
