package config

import (
	"io/fs"
	"testing"

	"serf/agent/shared/diskwait"
	"serf/sim/testutil"
)

func TestWarningAboutHungDiskIsRecognised(t *testing.T) {
	hung := notChecked("a.sh", diskwait.ErrHung)[0]
	testutil.Want(t, hung.Text, hung.IsDiskHung, true)
	forbidden := notChecked("a.sh", fs.ErrPermission)[0]
	testutil.Want(t, forbidden.Text, forbidden.IsDiskHung, false)
}

func textsOf(warnings []Warning) (texts []string) {
	for _, w := range warnings {
		texts = append(texts, w.Text)
	}
	return texts
}

func linesOf(notices []Notice) (lines []string) {
	for _, n := range notices {
		lines = append(lines, n.String())
	}
	return lines
}
