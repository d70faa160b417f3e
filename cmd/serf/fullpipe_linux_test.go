package main

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

// fullPipe returns a full pipe that became non-blocking after its file was opened, as when Node.js
// starts beside the command. read waits until a write must have failed, and then copies to out.
func fullPipe(t *testing.T) (w *os.File, read func(out io.Writer)) {
	var fds [2]int
	testutil.Require(t, unix.Pipe2(fds[:], unix.O_CLOEXEC))
	r, w := os.NewFile(uintptr(fds[0]), "reader"), os.NewFile(uintptr(fds[1]), "writer")
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	testutil.Require(t, unix.SetNonblock(fds[1], true))
	filled, _ := w.Write(make([]byte, 1<<22))
	return w, func(out io.Writer) {
		time.Sleep(200 * time.Millisecond) // a write that waits gives no sign
		_, _ = io.CopyN(io.Discard, r, int64(filled))
		_, _ = io.Copy(out, r)
	}
}

func TestCommandsWaitForAFullPipe(t *testing.T) {
	t.Parallel()
	a := startAgent(program{}, "n1")
	defer a.stop()
	addr := a.awaitOutput(t, `RPC addr: '(.+)'(?s).*Log data will now stream`)[1]
	for _, tt := range []struct {
		line, want string
		onStderr   bool
	}{
		{line: "version", want: "Agent Protocol"},
		{line: "members -rpc-addr=" + addr, want: "alive"},
		{line: "info -format=json -rpc-addr=" + addr, want: `"n1"`},
		{line: "completion bash", want: "complete "},
		{line: "agent -print-config", want: "node_name"},
		{line: "members -h", want: "Usage: serf members", onStderr: true},
	} {
		w, read := fullPipe(t)
		var out, other bytes.Buffer
		var stdout, stderr io.Writer = w, &other
		if tt.onStderr {
			stdout, stderr = stderr, stdout
		}
		status := make(chan int, 1)
		go func() {
			status <- runLine(t.Context(), strings.Fields(tt.line), nil, stdout, stderr)
			_ = w.Close()
		}()
		read(&out)
		if got := <-status; got != 0 || !strings.Contains(out.String(), tt.want) {
			t.Errorf("%s: got status %d and %q, want 0 and %q; other output: %s", tt.line, got, &out, tt.want, &other)
		}
	}
}

func TestAgentLosesNoLineInAFullPipe(t *testing.T) {
	t.Parallel()
	w, read := fullPipe(t)
	stop := make(chan os.Signal, 1)
	p := program{stdout: w, stderr: io.Discard, getenv: func(string) string { return "" }, signals: stop, shortWaits: testTimeout}
	go func() {
		p.run(t.Context(), []string{"agent", "-node=n1", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0", "-leave-timeout=" + testTimeout.String()})
		_ = w.Close()
	}()
	stop <- os.Interrupt
	var out bytes.Buffer
	read(&out)
	for _, want := range []string{"Starting Serf agent...", "EventMemberJoin: n1", "EventMemberLeave: n1"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
}
