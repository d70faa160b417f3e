//go:build unix

package serf

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"serf/sim/testutil"
)

// TestProgramIsPortedAsInTheManual runs the whole blocks, but needs root.
func TestCommandsOfThePortKeepGoDefaults(t *testing.T) {
	page, err := os.ReadFile("../../../docs/porting.md")
	testutil.Require(t, err)
	commands := regexp.MustCompile(`.*go mod edit -godebug.*`).FindAllString(string(page), -1)
	testutil.Want(t, "blocks with the command", len(commands), 2)
	for _, command := range commands {
		for before, want := range map[string]string{
			"go 1.21":                         "godebug default=go1.21\n",
			"go 1.24\ngodebug default=go1.22": "godebug default=go1.22\n",
		} {
			cmd := exec.Command("sh", "-ec", command+"\ngrep godebug go.mod")
			cmd.Dir = t.TempDir()
			testutil.WriteFile(t, cmd.Dir+"/go.mod", "module app\n"+before+"\n")
			got, err := cmd.CombinedOutput()
			testutil.Want(t, before, string(got), want)
			testutil.Require(t, err)
		}
	}
}
