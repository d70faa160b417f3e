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

func TestTemporaryFileIsKeptWhileItIsWritten(t *testing.T) {
	path, writes := filepath.Join(t.TempDir(), "keyring"), 0
	original := syncFile
	defer func() { syncFile = original }()
	syncFile = func(f *os.File) error {
		writes++
		testutil.Require(t, removeLeftovers(path+".tmp")) // as another writer would
		return original(f)
	}
	testutil.Require(t, Replace(path, []byte("keys")))
	testutil.Want(t, "writes", writes, 1)
}

// A file that cannot shrink has the content that a crash before the truncation would leave.
func TestInterruptedOverwriteLeavesValidJSON(t *testing.T) {
	fd, err := unix.MemfdCreate("keyring", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	testutil.NeedFeature(t, "memfd_create", err)
	f := os.NewFile(uintptr(fd), "keyring")
	defer f.Close()
	const old, shorter = `["new key", "old key"]`, `["new key"]`
	_, err = f.WriteString(old)
	testutil.Require(t, err)
	_, err = unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_SHRINK)
	testutil.NeedFeature(t, "file seals", err)
	if rewrite(f, []byte(shorter), len(old)) == nil {
		t.Fatal("the file was truncated")
	}
	got := make([]byte, len(old))
	_, err = f.ReadAt(got, 0)
	testutil.Require(t, err)
	testutil.Want(t, "content", strings.TrimSpace(string(got)), shorter)
}
