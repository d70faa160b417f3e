//go:build real

package platforms

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
)

const (
	root         = "../../.."
	pollInterval = 100 * time.Millisecond
)

// The namespaces also end the processes that Wine starts for itself.
func TestMain(m *testing.M) { process.Suite{Isolated: true}.Main(m.Run) }

// run runs a program and returns its output. It fails the test if the program fails.
func run(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	r, err := process.Run(cmd)
	if err != nil || r.Status != 0 {
		t.Fatalf("%v: %v, exit status %d\n%s\n%s", cmd.Args, err, r.Status, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// build returns the path of the program that "make dist" packs for a platform.
func build(t *testing.T, platform string) string {
	t.Helper()
	target := "bin/" + platform + "/serf"
	run(t, exec.Command("make", "-C", root, target))
	path, err := filepath.Abs(filepath.Join(root, target))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func wants(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("got %s\nwant %q in it", output, text)
		}
	}
}

// awaitMember waits until a lists a member that matches the flags of "serf members".
func awaitMember(t *testing.T, a *process.Agent, filters ...string) {
	t.Helper()
	if !process.Poll(process.Timeout, pollInterval, func() bool { return a.MustRun(t, "members", filters...) != "" }) {
		t.Fatalf("%s has no member with %q:\n%s", a.Node, filters, a.MustRun(t, "members"))
	}
}
