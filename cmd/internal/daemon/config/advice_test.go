package config

import (
	"io/fs"
	"testing"

	"serf/agent/shared/diskwait"
	"serf/sim/testutil"
)

func TestWarningAboutHungDiskIsRecognised(t *testing.T) {
	hung := notChecked("a.sh", diskwait.ErrHung)[0]
	testutil.Want(t, hung, IsAboutHungDisk(hung), true)
	forbidden := notChecked("a.sh", fs.ErrPermission)[0]
	testutil.Want(t, forbidden, IsAboutHungDisk(forbidden), false)
}
