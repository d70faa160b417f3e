package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"serf/cmd/internal/tty"
)

var errInputInterrupted = errors.New("interrupted while waiting for input")

// open opens a file for input. A named pipe opens only when it has a writer, so an interrupt ends
// that wait.
func open(ctx context.Context, path string) (*os.File, error) {
	if info, err := os.Stat(path); err != nil || info.Mode().IsRegular() {
		return os.Open(path)
	}
	return untilInterrupt(ctx, func() (*os.File, error) { return os.Open(path) })
}

// input returns a reader for r. If r is a terminal or a pipe, an interrupt ends the wait for it. A
// user who must type the input gets a prompt.
func (p *program) input(ctx context.Context, r io.Reader) io.Reader {
	f, ok := r.(*os.File)
	if !ok {
		return r
	}
	if info, err := f.Stat(); err != nil || info.Mode().IsRegular() {
		return r
	}
	if prompt := tty.Prompt(f); prompt != "" && p.progress.terminal {
		fmt.Fprintln(p.stderr, prompt)
	}
	return interruptibleReader{ctx, f}
}

// interruptibleReader is a reader that fails as soon as ctx ends.
type interruptibleReader struct {
	ctx context.Context
	r   io.Reader
}

func (r interruptibleReader) Read(b []byte) (int, error) {
	own := make([]byte, len(b)) // an abandoned read must not write to b
	n, err := untilInterrupt(r.ctx, func() (int, error) { return r.r.Read(own) })
	return copy(b, own[:n]), err
}

// untilInterrupt returns the result of wait, a system call that cannot be canceled. If ctx ends
// first, it abandons the call, and the program must exit.
func untilInterrupt[T any](ctx context.Context, wait func() (T, error)) (T, error) {
	var result, zero T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = wait()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return zero, errInputInterrupted
	}
}
