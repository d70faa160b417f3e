package file

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

// A file that is mounted into several containers cannot be renamed.
func TestOverwriteWaitsForAnotherWriterUnlessItIsFrozen(t *testing.T) {
	for holds, waits := range map[time.Duration]time.Duration{lockTimeout / 2: lockTimeout / 2, time.Hour: lockTimeout} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "keyring")
			other, err := openNew(path)
			testutil.Require(t, err)
			defer other.Close()
			tryLock(other)
			fd := int(other.Fd()) // in the timer, this call would race with Close
			defer time.AfterFunc(holds-time.Nanosecond, func() { _ = unix.Flock(fd, unix.LOCK_UN) }).Stop()
			start := time.Now()
			testutil.Require(t, overwrite(path, []byte("new")))
			testutil.Want(t, "wait", time.Since(start), waits)
			testutil.CheckFile(t, path, "new")
		})
	}
}

func TestNothingIsWrittenUnderTheFinalName(t *testing.T) {
	dir := t.TempDir()
	writes, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	testutil.Require(t, err)
	defer unix.Close(writes)
	_, err = unix.InotifyAddWatch(writes, dir, unix.IN_MODIFY)
	testutil.Require(t, err)
	path := filepath.Join(dir, "keyring")
	testutil.Require(t, Create(path, []byte("one")))
	testutil.Require(t, Replace(path, []byte("two")))
	events := make([]byte, os.Getpagesize())
	n, err := unix.Read(writes, events)
	testutil.Require(t, err)
	if strings.Contains(string(events[:n]), "keyring\x00") {
		t.Errorf("got the events %q", events[:n])
	}
}
