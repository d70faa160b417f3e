package procgroup

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// stallingWriter calls stall in its first write.
type stallingWriter struct {
	text  string
	stall func()
}

func (w *stallingWriter) Write(b []byte) (int, error) {
	if w.text == "" {
		w.stall()
	}
	w.text += string(b)
	return len(b), nil
}

func TestStalledReaderLosesNoOutput(t *testing.T) {
	for _, background := range []string{"", "sleep 600 &"} {
		cmd := exec.Command("sh", "-c", background+" echo first; until test -e stalled; do sleep 0.01; done; echo last")
		output := &stallingWriter{stall: func() {
			_ = os.WriteFile(filepath.Join(cmd.Dir, "stalled"), nil, 0o600)
			time.Sleep(500 * time.Millisecond)
		}}
		cmd.Dir, cmd.Stdout, cmd.WaitDelay = t.TempDir(), output, time.Nanosecond
		testutil.Require(t, Run(t.Context(), cmd))
		testutil.Want(t, "the output with "+background, output.text, "first\nlast\n")
	}
}

func TestEachWriterGetsItsOutputInOrder(t *testing.T) {
	var stdout, stderr, both strings.Builder
	for _, writers := range [][2]io.Writer{{&stdout, &stderr}, {&both, &both}} {
		cmd := exec.Command("sh", "-c", "printf a; printf b >&2; printf c")
		cmd.Stdout, cmd.Stderr = writers[0], writers[1]
		testutil.Require(t, Run(t.Context(), cmd))
	}
	testutil.Want(t, "stdout", stdout.String(), "ac")
	testutil.Want(t, "stderr", stderr.String(), "b")
	testutil.Want(t, "both", both.String(), "abc")
}

func TestEndlessBackgroundOutputDoesNotBlockRun(t *testing.T) {
	cmd := exec.Command("sh", "-c", "yes &")
	cmd.Stdout = io.Discard
	testutil.Require(t, Run(t.Context(), cmd))
}

func TestContextEndsTheWaitForLateOutput(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cmd := exec.Command("sh", "-c", "(while kill -0 $$; do sleep 0.01; done; echo late; sleep 600) &")
	cmd.Stdout, cmd.WaitDelay = &stallingWriter{stall: cancel}, time.Hour
	testutil.Want(t, "the error", Run(ctx, cmd), context.Canceled)
}
