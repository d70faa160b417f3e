package procgroup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"syscall"

	"serf/agent/shared/diskwait"
)

// envPath is the program that loads other programs for Command on Linux.
const envPath = "/usr/bin/env"

// Command is exec.Command for a program that runs without a shell, and may be on a hung disk. It
// waits for that disk only until ctx ends, and the start of the result does not wait for it. It
// returns an error if the program cannot start.
func Command(ctx context.Context, words []string) (*exec.Cmd, error) {
	cmd, err := diskwait.Do(ctx, "program "+words[0], func() (*exec.Cmd, error) {
		cmd := exec.Command(words[0], words[1:]...)
		if cmd.Err != nil {
			return nil, cmd.Err
		}
		return cmd, loadInChild(cmd)
	})
	if errors.Is(err, diskwait.ErrHung) {
		return nil, &fs.PathError{Op: "read", Path: words[0], Err: err}
	}
	return cmd, err
}

// programOf returns the path of the program that cmd runs in the end.
func programOf(cmd *exec.Cmd) string {
	if cmd.Path == envPath && len(cmd.Args) > 2 && cmd.Args[1] == "--" {
		return cmd.Args[2]
	}
	return cmd.Path
}

// explainLimit adds the usual cause to the error with which the system refuses a new process for
// program. It returns other errors as they are.
func explainLimit(err error, program string) error {
	if !errors.Is(err, syscall.EAGAIN) {
		return err
	}
	return fmt.Errorf("%w (the user or service may have reached its process limit)",
		startError(program, syscall.EAGAIN))
}

// startError returns the error of exec.Cmd.Start for program.
func startError(program string, cause error) error {
	return &fs.PathError{Op: "fork/exec", Path: program, Err: cause}
}
