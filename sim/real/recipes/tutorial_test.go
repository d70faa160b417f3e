//go:build real

package recipes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

var (
	// tutorialStep matches a block of commands, and the block with their output if one follows.
	tutorialStep = regexp.MustCompile("(?ms)^```sh\n(.*?)^```\n(?:```text\n(.*?)^```\n)?")
	// varying matches durations, the fingerprints of keys and spaces at the end of a line.
	varying = regexp.MustCompile(`(?m) +\d+\.\d s|SHA256:[\w+/]+| +$`)
	// repeatable matches the commands that change nothing. A reader repeats them until a change has
	// spread.
	repeatable = regexp.MustCompile(`^(serf members|sort |cat list|curl |serf release .* -dry-run )`)
)

func TestTutorialWorksAsPrinted(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/tutorial.md")
	testutil.Require(t, err)
	steps := tutorialStep.FindAllStringSubmatch(string(page), -1)
	if len(steps) < 10 || len(steps) != strings.Count(string(page), "```sh") {
		t.Fatalf("found %d steps: this test expects another format of the page", len(steps))
	}
	reader := newTerminal(t)
	for _, step := range steps {
		commands, want := step[1], step[2]
		compare := func() error {
			if got := reader.paste(commands); varying.ReplaceAllString(got, "") != varying.ReplaceAllString(want, "") {
				return fmt.Errorf("%sprinted\n%swant\n%s", commands, got, want)
			}
			return nil
		}
		if repeatable.MatchString(commands) {
			process.Eventually(t, "the output of the page", compare)
		} else {
			testutil.Require(t, compare())
		}
	}
	if left, err := os.ReadDir(reader.dir); err != nil || len(left) > 0 {
		t.Errorf("got the files %v, %v; want none after the last step", left, err)
	}
}

// terminal runs commands on a host of its own, and keeps the working directory between them.
type terminal struct {
	t        *testing.T
	host     *process.Host
	bin, dir string
}

func newTerminal(t *testing.T) *terminal {
	term := &terminal{t: t, host: process.NewHost(t), bin: t.TempDir(), dir: t.TempDir()}
	testutil.Require(t, os.Symlink(process.Ours, filepath.Join(term.bin, "serf")))
	return term
}

// paste runs commands and returns all that they print. The output goes to a file, because programs
// in the background would keep a pipe open.
func (term *terminal) paste(commands string) string {
	term.t.Helper()
	ctx, cancel := context.WithTimeout(term.t.Context(), 2*process.Timeout)
	defer cancel()
	args := append(term.host.Wrapper(), "sh", "-c", `PATH=$0:$PATH; exec >"$0/output" 2>&1`+"\n"+commands+"pwd", term.bin)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = term.dir
	testutil.Require(term.t, cmd.Run())
	output, err := os.ReadFile(filepath.Join(term.bin, "output"))
	testutil.Require(term.t, err)
	testutil.Require(term.t, os.Remove(filepath.Join(term.bin, "output")))
	text := strings.TrimSuffix(string(output), "\n")
	last := strings.LastIndexByte(text, '\n') + 1
	term.dir = text[last:]
	return text[:last]
}
