//go:build unix

package file

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// tryLock locks f, which is open for writing, until it is closed. It returns false only if f is
// locked already.
func tryLock(f *os.File) bool { return !wouldBlock(f, unix.LOCK_EX) }

// isLocked reports whether a file is known to have the lock of tryLock.
func isLocked(path string) bool {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	return wouldBlock(f, unix.LOCK_SH)
}

func wouldBlock(f *os.File, how int) bool {
	return errors.Is(unix.Flock(int(f.Fd()), how|unix.LOCK_NB), unix.EWOULDBLOCK)
}
