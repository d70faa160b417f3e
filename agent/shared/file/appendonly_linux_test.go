//go:build real

package file

import (
	"os/exec"
	"path/filepath"
	"testing"

	"serf/sim/testutil"
)

func TestAppendOnlyDirectoryGetsOneLeftover(t *testing.T) {
	testutil.NeedPrograms(t, "chattr")
	dir := t.TempDir()
	path := filepath.Join(dir, "keyring")
	testutil.Require(t, Create(path, []byte("one")))
	testutil.NeedFeature(t, "append-only directories", exec.Command("chattr", "+a", dir).Run())
	defer func() { testutil.Require(t, exec.Command("chattr", "-a", dir).Run()) }()
	for _, content := range []string{"two", "three", "four"} {
		testutil.Require(t, Replace(path, []byte(content)))
		testutil.CheckFile(t, path, content)
	}
	testutil.Want(t, "files", len(list(t, dir)), 2)
}
