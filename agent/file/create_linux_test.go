package file

import (
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

// Linux reports no sync, but it reports that SyncDir closes the directory.
func TestCreateSyncsTheDirectory(t *testing.T) {
	dir := t.TempDir()
	events, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	testutil.NeedFeature(t, "inotify", err)
	defer unix.Close(events)
	_, err = unix.InotifyAddWatch(events, dir, unix.IN_CLOSE_NOWRITE)
	testutil.Require(t, err)
	testutil.Require(t, Create(dir+"/keyring.json", nil))
	testutil.Eventually(t, "an event without a file name", func() bool {
		n, _ := unix.Read(events, make([]byte, 1024))
		return n == unix.SizeofInotifyEvent
	})
}
