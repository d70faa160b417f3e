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
	for _, c := range []struct {
		content       string
		before, after os.FileMode
	}{
		{"", 0o644, 0o600}, {"", 0o664, 0o600},
		{"", 0o640, 0o640}, // the shell has emptied a file that the agent's group reads
		{"log\n", 0o644, 0o644},
	} {
		f, err := os.Create(filepath.Join(t.TempDir(), "key"))
		testutil.Require(t, err)
		defer f.Close()
		testutil.Require(t, f.Chmod(c.before))
		_, _ = f.WriteString(c.content)
		testutil.Want(t, "status", runLine(t.Context(), []string{"keygen"}, nil, f, io.Discard), 0)
		info, err := f.Stat()
		testutil.Require(t, err)
		testutil.Want(t, "mode", info.Mode(), c.after)
	}
}
