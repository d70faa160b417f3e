package render

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// stuckMark shows other processes of "serf render" that no text of this one loads. Two files of one
// program can each have a mistake that makes the tests of the other fail.
//
// It is a record lock on the directory of the pid file, and so independent of markReload.
type stuckMark struct{ dir *os.File }

// set sets the mark, and reports whether another process has one too. Without access to the
// directory, it reports false.
func (m *stuckMark) set(pidFile string) (isShared bool) {
	if m.dir == nil {
		dir, err := os.Open(filepath.Dir(pidFile))
		if err != nil {
			return false
		}
		m.dir = dir
		_ = unix.FcntlFlock(dir.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK})
	}
	other := unix.Flock_t{Type: unix.F_WRLCK}
	err := unix.FcntlFlock(m.dir.Fd(), unix.F_OFD_GETLK, &other)
	return err == nil && other.Type != unix.F_UNLCK
}

func (m *stuckMark) clear() {
	if m.dir != nil {
		_ = m.dir.Close()
		m.dir = nil
	}
}
