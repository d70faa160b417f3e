package file

import (
	"os"
	"path/filepath"
	"testing"

	"serf/sim/testutil"
)

func TestCreateSyncsTheDirectory(t *testing.T) {
	original := syncOpenDir
	defer func() { syncOpenDir = original }()
	var synced []string
	syncOpenDir = func(dir *os.File) (err error) {
		synced, err = dir.Readdirnames(0)
		return err
	}
	testutil.Require(t, Create(filepath.Join(t.TempDir(), "keyring.json"), nil))
	testutil.WantList(t, "entries of the synced directory", synced, "keyring.json")
}
