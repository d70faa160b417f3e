//go:build unix

package main

import (
	"errors"
	"io"

	"golang.org/x/sys/unix"

	"serf/cmd/internal/blocking"
)

// readerGone returns a channel that is closed when w is a pipe without a reader. A write would
// fail, but a command that waits may write much later. On macOS, a poll without events watches
// nothing, so a command notices only at its next write.
func readerGone(w io.Writer) <-chan struct{} {
	f := blocking.File(unchecked(w))
	if f == nil {
		return nil
	}
	gone := make(chan struct{})
	// The caller may close f as soon as the command has returned, so the goroutine must not use it.
	fds := []unix.PollFd{{Fd: int32(f.Fd())}}
	go func() { // until the process exits
		_, err := unix.Poll(fds, -1)
		for errors.Is(err, unix.EINTR) {
			_, err = unix.Poll(fds, -1)
		}
		if err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
			close(gone)
		}
	}()
	return gone
}
