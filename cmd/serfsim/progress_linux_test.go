package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/experiment"
	"serf/sim/testutil"
)

// openTerminal returns a new pseudo-terminal, and a reader for what is written to it.
func openTerminal(t *testing.T) (*os.File, *bufio.Reader) {
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	testutil.Require(t, err)
	t.Cleanup(func() { screen.Close() })
	testutil.Require(t, unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetUint32(int(screen.Fd()), unix.TIOCGPTN)
	testutil.Require(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	testutil.Require(t, err)
	t.Cleanup(func() { terminal.Close() })
	return terminal, bufio.NewReader(screen)
}

func TestProgressLineFitsTheTerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	terminal, screen := openTerminal(t)
	p := newProgress(terminal)
	// A serial line reports 0 columns.
	for columns, want := range map[uint16]int{0: 79, 1: 0, 40: 39, 80: 79, 100: 99, 200: 100} {
		size := &unix.Winsize{Col: columns}
		testutil.Require(t, unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, size))
		p.shown = time.Time{}
		p.show(experiment.Progress{What: strings.Repeat("µ", 100)})
		fmt.Fprint(terminal, "$")
		line, err := screen.ReadString('$')
		testutil.Require(t, err)
		wantLine := "\r\x1b[K" + strings.Repeat("µ", want) + "$"
		testutil.Want(t, fmt.Sprint("line with ", columns, " columns"), line, wantLine)
	}
}

func TestProgressLineAppearsOnlyInForeground(t *testing.T) {
	if what := os.Getenv("TEST_PROGRESS"); what != "" { // in a job of the shell below
		p := newProgress(os.Stderr)
		p.show(experiment.Progress{What: what})
		p.dirty = true // as after Ctrl-Z and bg
		p.clear()
		return
	}
	testutil.NeedPrograms(t, "bash")
	terminal, screen := openTerminal(t)
	self, err := os.Executable()
	testutil.Require(t, err)
	shell := exec.Command("bash", "-c", `set -m; export TERM=xterm
		TEST_PROGRESS=background "$@" & wait
		TEST_PROGRESS=foreground "$@"; printf '\0' >&2`, "bash", self, "-test.run=^"+t.Name()+"$")
	shell.Stdin, shell.Stderr = terminal, terminal
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	testutil.Require(t, shell.Run())
	text, err := screen.ReadString(0)
	testutil.Require(t, err)
	if !strings.Contains(text, "\r\x1b[Kforeground\r\x1b[K") || strings.Count(text, "\x1b[K") != 2 {
		t.Errorf("got %q, want only the line of the foreground job", text)
	}
}
