package handler

import (
	"errors"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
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

// inputPipe returns a pipe that has room for n bytes if the system allows it. A pipe of os.Pipe has
// only defaultBytes, which is less than the payload of an event can have.
func inputPipe(n int) (r, w *os.File, err error) {
	const defaultBytes = 4096
	var read, write windows.Handle
	if err := windows.CreatePipe(&read, &write, nil, uint32(max(n, defaultBytes))); err != nil {
		return nil, nil, os.NewSyscallError("pipe", err)
	}
	return os.NewFile(uintptr(read), "|0"), os.NewFile(uintptr(write), "|1"), nil
}

// writeWhatFits writes the start of b to a pipe without waiting for a reader, and returns the
// number of bytes. It reports no error, because the write of the rest does.
func writeWhatFits(pipe *os.File, b []byte) int {
	handle := windows.Handle(pipe.Fd())
	setMode := func(mode uint32) error { return windows.SetNamedPipeHandleState(handle, &mode, nil, nil) }
	if setMode(windows.PIPE_NOWAIT) != nil {
		return 0
	}
	defer func() { _ = setMode(windows.PIPE_WAIT) }()
	var n uint32
	_ = windows.WriteFile(handle, b[:min(len(b), pipeBytesMax)], &n, nil)
	return int(n)
}
