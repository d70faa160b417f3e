package prune

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"serf/cmd/internal/display"
)

const (
	// Timeout ends the program early enough for a job that cron starts in each minute.
	Timeout = 45 * time.Second
	// outputBytesMax allows 3 KiB of JSON for each of 5,000 hosts.
	outputBytesMax = 16 << 20
	// exitDelay is the time from asking the program to exit until it is killed. It is also how long
	// its standard error is read after its exit, since a daemon of ssh can keep that open.
	exitDelay = time.Second
)

// RunProgram runs a program without arguments or input, and returns its complete output. The
// program's own errors go to stderr. It is ended after timeout, or when ctx ends.
func RunProgram(ctx context.Context, name string, timeout time.Duration, stderr io.Writer) ([]byte, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout,
		fmt.Errorf("it timed out after %v; check that it is not waiting for input and can reach the provider", timeout))
	defer cancel()
	cmd := exec.Command(name)
	cmd.Stderr, cmd.WaitDelay, cmd.SysProcAttr = stderr, exitDelay, ownGroup()
	name = display.Printable(name)
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot start %s: %w%s", name, err, startRemedy(err))
	}
	var output []byte
	exited := make(chan error, 1)
	go func() {
		// Background processes may print a part of the list, so this waits for them too.
		var readErr error
		output, readErr = io.ReadAll(io.LimitReader(stdout, outputBytesMax+1))
		if len(output) > outputBytesMax {
			stop(fmt.Errorf("it printed more than %d MiB; make it print only the names", outputBytesMax>>20))
		}
		waitErr := cmd.Wait()
		if errors.Is(waitErr, exec.ErrWaitDelay) {
			waitErr = nil
		}
		exited <- errors.Join(readErr, waitErr)
	}()
	select {
	case err = <-exited:
	case <-ctx.Done():
		terminate(cmd.Process)
		select {
		case <-exited:
		case <-time.After(exitDelay):
		}
	}
	if ctx.Err() != nil {
		// This does not wait, because a process of another user or on a hung disk may stay.
		kill(cmd.Process)
		_ = stdout.Close()
		return nil, fmt.Errorf("%s was killed: %w", name, context.Cause(ctx))
	}
	if err != nil {
		return nil, fmt.Errorf("%s failed: %w", name, err)
	}
	return output, nil
}

// startRemedy returns an addition to the error of a program that has not started, or "".
func startRemedy(err error) string {
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return "; give its path, and wrap any command that needs arguments in a script"
	case errors.Is(err, syscall.ENOEXEC):
		return "; a script must start with a line such as #!/bin/sh"
	}
	return ""
}
