//go:build unix

package handler

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func command(script string) *exec.Cmd { return exec.Command("/bin/sh", "-c", script) }

// stdinUnread reports whether err means that a script has not read its whole standard input.
func stdinUnread(err error) bool { return errors.Is(err, syscall.EPIPE) }

// inputPipe returns a pipe that has room for n bytes if the system allows it. Only Linux can
// enlarge a pipe. Otherwise, the script has to read before it gets the rest.
func inputPipe(n int) (r, w *os.File, err error) {
	const (
		setPipeSize  = 1031 // F_SETPIPE_SZ
		defaultBytes = 64 << 10
	)
	r, w, err = os.Pipe()
	if err != nil || runtime.GOOS != "linux" || n <= defaultBytes {
		return r, w, err
	}
	if raw, err := w.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, setPipeSize, n) })
	}
	return r, w, nil
}

// writeWhatFits writes the start of b to a pipe without waiting for a reader, and returns the
// number of bytes. It reports no error, because the write of the rest does.
func writeWhatFits(pipe *os.File, b []byte) (n int) {
	raw, err := pipe.SyscallConn()
	// Only a pipe that supports deadlines is in non-blocking mode.
	if err != nil || pipe.SetWriteDeadline(time.Time{}) != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { n, _ = syscall.Write(int(fd), b) })
	return max(n, 0)
}
