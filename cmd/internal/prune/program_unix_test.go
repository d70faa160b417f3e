//go:build unix

package prune

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/testutil"
)

// writeProgram writes an executable file into a new folder.
func writeProgram(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "list-hosts")
	testutil.Require(t, os.WriteFile(path, []byte(text), 0o755))
	return path
}

func TestOnlyCompleteOutputIsReturned(t *testing.T) {
	const sh = "#!/bin/sh\n"
	for name, tt := range map[string]struct{ text, stdout, stderr, failure string }{
		"success":            {text: sh + "echo a; echo note >&2; cat", stdout: "a\n", stderr: "note\n"},
		"background process": {text: sh + "echo a; (sleep 0.1; echo b) 2>&- &", stdout: "a\nb\n"},
		"failure":            {text: sh + "echo a; echo denied >&2; exit 3", stderr: "denied\n", failure: "list-hosts failed: exit status 3"},
		"signal":             {text: sh + "echo a; kill -9 $$", failure: "list-hosts failed: signal: killed"},
		"endless output":     {text: sh + "exec yes 2>&-", failure: "list-hosts was killed: it printed more than 16 MiB"},
		"no interpreter":     {text: "echo a", failure: "a script must start with a line such as #!/bin/sh"},
	} {
		t.Run(name, func(t *testing.T) {
			// A pipe would be read for only exitDelay after the exit, which a busy machine can miss.
			stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
			testutil.Require(t, err)
			defer stderr.Close()
			stdout, err := RunProgram(t.Context(), writeProgram(t, tt.text), testutil.HangTimeout, stderr)
			testutil.Want(t, "output", string(stdout), tt.stdout)
			printed, readErr := os.ReadFile(stderr.Name())
			testutil.Require(t, readErr)
			testutil.Want(t, "standard error", string(printed), tt.stderr)
			if (err != nil) != (tt.failure != "") || (err != nil && !strings.Contains(err.Error(), tt.failure)) {
				t.Errorf("got the error %v, want %q", err, tt.failure)
			}
		})
	}
}

func TestHungProgramIsEnded(t *testing.T) {
	// With its trap, the program exits with 0 after a part of its list.
	program := writeProgram(t, "#!/bin/sh\ntrap 'exit 0' TERM; echo a; sleep 600 & wait")
	stdout, err := RunProgram(t.Context(), program, 50*time.Millisecond, io.Discard)
	if stdout != nil || err == nil || !strings.Contains(err.Error(), "timed out after 50ms") {
		t.Errorf("got %q and %v", stdout, err)
	}
}

func TestChildrenThatIgnoreTheSignalAreKilled(t *testing.T) {
	program := writeProgram(t, "#!/bin/sh\ntrap '' TERM; sleep 600 3>\"$0.fifo\" & wait")
	testutil.Require(t, syscall.Mkfifo(program+".fifo", 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	childExited := make(chan error, 1)
	go func() {
		fifo, err := os.Open(program + ".fifo") // waits for the child
		cancel()
		if err == nil {
			_, err = io.ReadAll(fifo)
			_ = fifo.Close()
		}
		childExited <- err
	}()
	if _, err := RunProgram(ctx, program, testutil.HangTimeout, io.Discard); err == nil {
		t.Error("got no error")
	}
	select {
	case err := <-childExited:
		testutil.Require(t, err)
	case <-time.After(testutil.HangTimeout):
		t.Error("the child still runs")
	}
}
