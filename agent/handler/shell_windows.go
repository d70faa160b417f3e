package handler

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// errorNoData is the error of writing to a pipe without a reader.
const errorNoData = syscall.Errno(232)

// command returns a command that runs script. cmd does not understand Go's quoting. It keeps the
// quotation marks around the script if that is only the path of a program, and otherwise removes
// them. So a path with spaces works without marks, and so does each line that works at the prompt.
func command(script string) *exec.Cmd {
	cmd := exec.Command("cmd")
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd /C "` + withoutOuterQuotes(script) + `"`}
	return cmd
}

// stdinUnread reports whether err means that a script has not read its whole standard input.
func stdinUnread(err error) bool {
	return errors.Is(err, syscall.ERROR_BROKEN_PIPE) || errors.Is(err, errorNoData)
}

// enlarge does nothing: pipes have a fixed size.
func enlarge(*os.File, int) {}
