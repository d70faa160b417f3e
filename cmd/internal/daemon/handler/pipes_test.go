package handler

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os/exec"
	"runtime"
	"testing"

	"serf/sim/testutil"
)

// startInput does what a run does before it starts its script. It returns the input, and the
// standard input of that script.
func startInput(t *testing.T, p *pipes, size int) (input []byte, stdin io.Reader) {
	input = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(input)
	cmd := new(exec.Cmd)
	testutil.Require(t, p.connect(cmd, runRequest{stdin: input}, new(collector)))
	t.Cleanup(func() { closeAll(p.childEnds) })
	p.start(input)
	return input, cmd.Stdin
}

func wantInput(t *testing.T, stdin io.Reader, want []byte) {
	t.Helper()
	if got, err := io.ReadAll(stdin); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the script reads %d bytes and %v, want its input of %d bytes", len(got), err, len(want))
	}
}

func TestInputSurvivesTheEndOfTheAgent(t *testing.T) {
	sizes := []int{1, 4096, 4097, 16 << 10}
	if runtime.GOOS == "linux" || runtime.GOOS == "windows" {
		sizes = append(sizes, 64<<10, 64<<10+1, pipeBytesMax)
	}
	for _, size := range sizes {
		var p pipes
		input, stdin := startInput(t, &p, size)
		_ = p.stdin.Close() // as the end of the process does
		wantInput(t, stdin, input)
	}
}

func TestInputBeyondThePipeFollowsWhileTheScriptReads(t *testing.T) {
	for _, size := range []int{pipeBytesMax + 1, 3 * pipeBytesMax} {
		input, stdin := startInput(t, new(pipes), size)
		wantInput(t, stdin, input)
	}
}
