package render

import (
	"errors"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
)

func shellCommand(command string) *exec.Cmd {
	cmd := exec.Command("cmd")
	// cmd does not understand the quoting of package exec.
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd /S /C "` + command + `"`}
	return cmd
}

// tryLock locks f until it is closed. It returns false only if f is locked already.
func tryLock(f *os.File) bool {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, new(windows.Overlapped))
	return !errors.Is(err, windows.ERROR_LOCK_VIOLATION)
}

// closeLocked closes f, which also unlocks it.
func closeLocked(f *os.File) { _ = f.Close() }

// markReload does nothing, because Windows has no -pid-file.
func markReload(string) (overlaps bool, unmark func()) { return false, func() {} }
