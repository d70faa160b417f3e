package procgroup

import (
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

func TestAdviceReadsNoProgramOnFUSE(t *testing.T) {
	defer func() { stat, statfs = unix.Stat, unix.Statfs }()
	script := writeProgram(t, t.TempDir(), "script", "\uFEFFexit 0\n")
	fuse := unix.Statfs_t{Type: unix.FUSE_SUPER_MAGIC}
	for _, c := range []struct {
		name           string
		volume         unix.Statfs_t
		err            error
		hasEnv, isRead bool
	}{
		{name: "FUSE", volume: fuse},
		{name: "a failing volume", err: unix.EIO},
		{name: "the root of a container", volume: fuse, hasEnv: true, isRead: true},
		{name: "NFS", volume: unix.Statfs_t{Type: unix.NFS_SUPER_MAGIC}, isRead: true},
	} {
		stat = func(path string, info *unix.Stat_t) error {
			if path == script || c.hasEnv {
				info.Dev = 1
			}
			return nil
		}
		statfs = func(_ string, volume *unix.Statfs_t) error {
			*volume = c.volume
			return c.err
		}
		_, err := CheckCommand([]string{"timeout", "5", script}, true)
		testutil.Want(t, "CheckCommand reads "+c.name, err != nil, c.isRead)
		testutil.Want(t, "NeedsShell reads "+c.name, NeedsShell(script), c.isRead)
	}
}
