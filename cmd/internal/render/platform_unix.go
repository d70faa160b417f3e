//go:build unix

package render

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

func shellCommand(command string) *exec.Cmd { return exec.Command("/bin/sh", "-c", command) }

// tryLock locks f until it is closed. It returns false only if f is locked already.
func tryLock(f *os.File) bool {
	return !errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}

// closeLocked unlocks and closes f. A child between its fork and its exec has a copy of f, and
// would otherwise keep the lock, so that a new start fails.
func closeLocked(f *os.File) {
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN)
	_ = f.Close()
}

// markReload shows other processes that a reload is in progress, and reports whether one of them
// has such a mark. It never waits. The mark is a shared lock on the directory of the pid file,
// because a reload may replace the file, and this user may not be allowed to create one there.
func markReload(pidFile string) (overlaps bool, unmark func()) {
	dir, err := os.Open(filepath.Dir(pidFile))
	if err != nil {
		return false, func() {}
	}
	isAlone := tryLock(dir)
	_ = syscall.Flock(int(dir.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	return !isAlone, func() { _ = dir.Close() }
}
