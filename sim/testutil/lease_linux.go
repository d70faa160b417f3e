package testutil

import (
	"os"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// HangFile makes each open and exec of a file wait, as on a hung volume, until release is called or
// the test ends. It takes a lease, which Linux breaks 45 s after the first open.
func HangFile(t testing.TB, path string) (release func()) {
	t.Helper()
	f, err := os.Open(path)
	Require(t, err)
	// A process that a parallel test is starting may still have the file open.
	Eventually(t, "a lease on "+path, func() bool {
		_, err = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
		return err != unix.EAGAIN
	})
	release = sync.OnceFunc(func() {
		_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
		_ = f.Close()
	})
	t.Cleanup(release)
	NeedFeature(t, "leases on files", err)
	return release
}
