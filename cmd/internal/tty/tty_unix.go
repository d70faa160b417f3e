//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package tty

import (
	"io"
	"os"

	"golang.org/x/sys/unix"

	"serf/cmd/internal/blocking"
)

func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

// InBackground reports whether out is the terminal of this process, and another job is in its
// foreground. The current line then holds the shell's prompt or the output of that job.
func InBackground(out io.Writer) bool {
	f := blocking.File(out)
	if f == nil {
		return false
	}
	value, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCGPGRP)
	// The kernel writes 32 bits, which are the upper half of an int on a big-endian 64-bit system.
	foreground := int32(value) | int32(int64(value)>>32)
	return err == nil && int(foreground) != unix.Getpgrp()
}
