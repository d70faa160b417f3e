//go:build real

package platforms

import (
	"encoding/json"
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
	if !process.Poll(process.Timeout, pollInterval, func() bool { return countMembers(t, a, filters...) > 0 }) {
		t.Fatalf("%s has no member with %q:\n%s", a.Node, filters, a.MustRun(t, "members"))
	}
}

func countMembers(t *testing.T, a *process.Agent, filters ...string) int {
	t.Helper()
	var list struct{ Members []struct{} }
	if err := json.Unmarshal([]byte(a.MustRun(t, "members", append(filters, "-format=json")...)), &list); err != nil {
		t.Fatal(err)
	}
	return len(list.Members)
}

// The other tests would pass whatever happens if each filter matched.
func TestOnlyMatchingMembersAreCounted(t *testing.T) {
	a := process.NewCluster(t).Start(1, process.Ours)[0]
	if alive, left := countMembers(t, a, "-status=alive"), countMembers(t, a, "-status=left"); alive != 1 || left != 0 {
		t.Errorf("got %d alive members and %d that have left, want 1 and 0", alive, left)
	}
}
