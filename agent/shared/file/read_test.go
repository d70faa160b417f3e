package file

import (
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestReadIsBounded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	testutil.WriteFile(t, path, "four")
	if got, err := Read(path, 4); err != nil || string(got) != "four" {
		t.Errorf("Read of 4 bytes: %q, %v", got, err)
	}
	if _, err := Read(path, 3); err == nil || !strings.HasSuffix(err.Error(), "file is larger than 3 bytes") {
		t.Errorf("Read of one byte too many: %v", err)
	}
}
