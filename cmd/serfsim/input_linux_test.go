package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

func TestInterruptEndsTheWaitForATerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	for _, line := range []string{"decode", "sweep -", "sweep TERMINAL", "merge TERMINAL"} {
		terminal, screen := openTerminal(t)
		args := strings.Fields(strings.ReplaceAll(line, "TERMINAL", terminal.Name()))
		ctx, interrupt := context.WithCancel(t.Context())
		status := make(chan int)
		go func() { status <- run(ctx, args, terminal, new(bytes.Buffer), terminal) }()
		prompt, err := screen.ReadString('\n')
		testutil.Require(t, err)
		testutil.Want(t, line+": prompt", prompt, "reading from standard input; end with Ctrl-D\r\n")
		interrupt()
		testutil.Want(t, line+": exit status", <-status, statusFailed)
	}
}

func TestInterruptEndsTheWaitForAPipe(t *testing.T) {
	named := filepath.Join(t.TempDir(), "pipe")
	testutil.Require(t, unix.Mkfifo(named, 0o600))
	r, w, err := os.Pipe()
	testutil.Require(t, err)
	defer r.Close()
	defer w.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	for _, args := range [][]string{{"decode"}, {"sweep", "-"}, {"sweep", named}, {"merge", named}} {
		var out bytes.Buffer
		testutil.Want(t, args[0]+": exit status", run(ctx, args, r, &out, &out), statusFailed)
		testutil.Want(t, args[0]+": output", out.String(), "error: interrupted while waiting for input\n")
	}
}
