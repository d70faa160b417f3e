package check

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestProgramsPassWithStatusZero(t *testing.T) {
	for script, want := range map[string]string{
		"echo fine": "",
		"sleep 1 &": "",
		"exit 3":    "exit status 3",
		"echo; echo CRITICAL >&2; seq 99999; false": "exit status 1: CRITICAL",
		`printf '\033[2J'; false`:                   `exit status 1: "\x1b[2J"`,
		"kill -9 $$":                                "signal: killed",
	} {
		wantReason(t, script, runProgram(t.Context(), []string{"sh", "-c", script}), want)
	}
	wantReason(t, "a missing program", Check{command: "/no/such/program"}.reason(t.Context(), netip.MustParseAddrPort("127.0.0.1:0")), "fork/exec /no/such/program")
}

func TestProgramIsKilledWithItsChildren(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pid")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- runProgram(ctx, []string{"sh", "-c", `sleep 600 & echo $! >"$0"; wait`, path}) }()
	var pid []byte
	testutil.Eventually(t, "the child", func() bool {
		pid, _ = os.ReadFile(path)
		return len(pid) > 0
	})
	cancel()
	wantReason(t, "the program", <-ended, "signal: terminated")
	testutil.Eventually(t, "the exit of the child", func() bool {
		stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/stat")
		return err != nil || strings.Contains(string(stat), ") Z ")
	})
}
