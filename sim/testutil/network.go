package testutil

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// InOwnNetwork runs the top-level test t again in a process with a new network namespace, which the
// shell script setup prepares. It calls test in that process.
func InOwnNetwork(t *testing.T, setup string, test func()) {
	t.Helper()
	const variable = "TEST_HAS_OWN_NETWORK"
	if os.Getenv(variable) != "" {
		test()
		return
	}
	if output, err := exec.Command("unshare", "-rn", "sh", "-ec", setup).CombinedOutput(); err != nil {
		SkipIfHostLacks(t, fmt.Errorf("a network namespace: %w: %s", err, output))
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "-rn", "sh", "-ec", setup+`; exec "$@"`, "sh", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), variable+"=1")
	if output, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(output), "--- PASS: "+t.Name()) {
		t.Errorf("%v:\n%s", err, output)
	}
}
