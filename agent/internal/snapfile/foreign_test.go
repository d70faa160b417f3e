package snapfile

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

const foreignText = "SQLite format 3\x00\x10\x00"

func TestFileOfAnotherProgramIsNotOpened(t *testing.T) {
	path := filepath.Join(t.TempDir(), "shop.db")
	testutil.WriteFile(t, path, foreignText)
	_, _, openErr := Open(path, Self{}, false, nil, nil)
	for _, err := range []error{openErr, Check(path)} {
		if !errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), "shop.db") {
			t.Errorf("got %v, want ErrForeign with the path", err)
		}
	}
	testutil.CheckFile(t, path, foreignText)
}

func TestCompactionKeepsAFileOfAnotherProgram(t *testing.T) {
	path := filepath.Join(t.TempDir(), "snapshot")
	testutil.WriteFile(t, path+compactSuffix, foreignText)
	for range 2 { // without and with a snapshot
		s, _, err := Open(path, Self{}, false, nil, nil)
		testutil.Require(t, err)
		fillOnDisk(t, s, path)
		testutil.CheckFile(t, path+compactSuffix, foreignText)
	}
}
