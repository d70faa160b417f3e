//go:build real && linux

package compat

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const root = "../../.."

var (
	releaseCommit = flag.String("release", "", "commit to compare with (default: the last release)")
	// released is the path of the program of releaseCommit.
	released string
)

func TestMain(m *testing.M) {
	process.Suite{Parallel: 24}.Main(func() int {
		if *releaseCommit == "" {
			*releaseCommit = lastRelease(root)
		}
		dir, err := os.MkdirTemp("", "serf-release-")
		if err == nil {
			defer os.RemoveAll(dir)
			released, err = build(*releaseCommit, dir)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return process.WithEmptyHome(m.Run)()
	})
}

// build builds a commit in dir with its own Makefile, and returns the path of the program.
func build(commit, dir string) (string, error) {
	source := filepath.Join(dir, "source.tar")
	out, err := exec.Command("git", "-C", root, "archive", "--output="+source, commit).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("read commit %q: %w\n%shint: use a clone with the whole history (git fetch --unshallow)", commit, err, out)
	}
	// The variables of an outer make, such as VERSION, are not meant for this build. It has a low
	// priority, because concurrent suites measure delay.
	cmd := exec.Command("sh", "-c", "tar -xf source.tar && MAKEFLAGS= nice -n 19 make build")
	cmd.Dir = dir
	out, err = cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("build commit %q: %w\n%s", commit, err, out)
	}
	return filepath.Join(dir, "bin", "serf"), nil
}

func TestLastReleaseFollowsTheTags(t *testing.T) {
	dir := t.TempDir()
	const commit = "git commit -q --allow-empty -m change; "
	for _, tt := range []struct{ change, want string }{
		{"git init -q; git config user.name a; git config user.email a@example.com; " + commit + "git tag other", lastUntagged},
		// As after "make module", the module's tag is on no branch.
		{"git tag source/v1.0.0; git tag v1.0.0 $(git commit-tree -p HEAD -m release HEAD:)", "source/v1.0.0"},
		{commit, "source/v1.0.0"},
		{"git tag v1.1.0; " + commit, "v1.1.0"},
	} {
		cmd := exec.Command("sh", "-ec", tt.change)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", tt.change, err, out)
		}
		testutil.Want(t, "the last release after "+tt.change, lastRelease(dir), tt.want)
	}
}
