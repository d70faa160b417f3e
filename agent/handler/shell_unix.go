//go:build unix

package handler

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

func command(script string) *exec.Cmd { return exec.Command("/bin/sh", "-c", script) }

// stdinUnread reports whether err means that a script has not read its whole standard input.
func stdinUnread(err error) bool { return errors.Is(err, syscall.EPIPE) }

// pipeBytesMax is the largest pipe that Linux allows to unprivileged users.
const pipeBytesMax = 1 << 20

// enlarge makes room for n bytes in the pipe f, so that a script gets its whole input even if the
// agent ends before the script reads. Only Linux can do that. A failure means only that the script
// has to read earlier.
func enlarge(f *os.File, n int) {
	const setPipeSize = 1031 // F_SETPIPE_SZ
	if runtime.GOOS != "linux" || n <= 64<<10 {
		return
	}
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, setPipeSize, min(n, pipeBytesMax)) })
	}
}
