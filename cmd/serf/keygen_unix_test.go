//go:build unix

package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"serf/sim/testutil"
)

func TestKeygenHidesOnlyANewFile(t *testing.T) {
	for content, want := range map[string]os.FileMode{"": 0o640, "log\n": 0o644} {
		f, err := os.Create(filepath.Join(t.TempDir(), "key"))
		testutil.Require(t, err)
		defer f.Close()
		testutil.Require(t, f.Chmod(0o644))
		_, _ = f.WriteString(content)
		testutil.Want(t, "status", runLine(t.Context(), []string{"keygen"}, nil, f, io.Discard), 0)
		info, err := f.Stat()
		testutil.Require(t, err)
		testutil.Want(t, "mode", info.Mode(), want)
	}
}
