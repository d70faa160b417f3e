package procgroup

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/testutil"
)

// child prints its process ID and runs for long.
const child = `sh -c 'echo $$; exec sleep 600'`

// shell returns a command for script, and a function that waits for a line with a process ID.
func shell(t *testing.T, script string) (cmd *exec.Cmd, printed func() int) {
	r, w, err := os.Pipe()
	testutil.Require(t, err)
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	cmd = exec.Command("sh", "-c", script)
	cmd.Stdout, cmd.Dir = w, t.TempDir()
	return cmd, func() int {
		line, _ := bufio.NewReader(r).ReadString('\n')
		pid, err := strconv.Atoi(strings.TrimSpace(line))
		testutil.Require(t, err)
		return pid
	}
}

func runs(pid int) bool { return syscall.Kill(pid, 0) == nil && !isZombie(pid) }

func TestEndedProgramLeavesNothing(t *testing.T) {
	for script, want := range map[string]string{
		child + "; true":                  "signal: terminated",
		child + " & wait":                 "signal: terminated",
		"timeout 600 " + child + "; true": "signal: terminated",
		"(trap '' TERM; timeout 600 env --ignore-signal=TERM " + child + ") & wait":                          "signal: terminated",
		"trap '' TERM; " + child + "; true":                                                                  "signal: killed",
		"trap 'exit 7' TERM; " + child + " & wait":                                                           "exit status 7",
		"trap 'exit 0' TERM; " + child + " & wait":                                                           "context canceled",
		`trap 'exit 7' TERM; (while ! grep -q stopped /proc/$$/status; do :; done; echo $$) & kill -STOP $$`: "exit status 7",
	} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			cmd, printed := shell(t, script)
			ctx, cancel := context.WithCancel(t.Context())
			testutil.Require(t, Start(ctx, cmd))
			pid := printed()
			cancel()
			if killed, err := Wait(ctx, cmd); !killed || err == nil || err.Error() != want || runs(pid) {
				t.Errorf("got killed %v and %v, want %s; the child runs: %v", killed, err, want, runs(pid))
			}
		})
	}
}

func TestOnlySessionsUnderSuEndWithTheProgram(t *testing.T) {
	for name, survives := range map[string]bool{"su": false, "runuser": false, "starter": true} {
		// Like su, this parent waits for a command in a new session, but it needs no privileges.
		cmd, printed := shell(t, `ln -s /bin/sh `+name+`; ./`+name+` -c 'setsid sh -c "sleep 600 & echo \$!; wait"; true'; true`)
		ctx, cancel := context.WithCancel(t.Context())
		testutil.Require(t, Start(ctx, cmd))
		pid := printed()
		cancel()
		if killed, _ := Wait(ctx, cmd); !killed || runs(pid) != survives {
			t.Errorf("%s: killed: %v; the inner process runs: %v", name, killed, runs(pid))
		}
		if runs(pid) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

func TestOnlyRunEndsBackgroundProcesses(t *testing.T) {
	wait := func(ctx context.Context, cmd *exec.Cmd) error {
		testutil.Require(t, Start(ctx, cmd))
		_, err := Wait(ctx, cmd)
		return err
	}
	for _, c := range []struct {
		run      func(context.Context, *exec.Cmd) error
		prefix   string
		survives bool
	}{{wait, "", true}, {Run, "", false}, {Run, "timeout 600", false}, {Run, "trap '' TERM;", false}, {Run, "setsid", true}} {
		cmd, printed := shell(t, "mkfifo pid; "+c.prefix+" "+child+" >pid & head -n 1 pid")
		testutil.Require(t, c.run(t.Context(), cmd))
		pid := printed()
		if runs(pid) != c.survives {
			t.Errorf("%q: the background process runs: %v", c.prefix, runs(pid))
		}
		if runs(pid) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

func TestRunReadsLateOutputIfAskedTo(t *testing.T) {
	cmd := exec.Command("sh", "-c", "(sleep 0.3; echo late) & echo early")
	var output strings.Builder
	cmd.Stdout, cmd.WaitDelay = &output, time.Hour
	if err := Run(t.Context(), cmd); err != nil || !strings.Contains(output.String(), "late") {
		t.Errorf("got %q, %v", output.String(), err)
	}
}

func TestNothingStartsAfterTheEndOfTheContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if cmd := exec.Command("true"); !errors.Is(Run(ctx, cmd), context.Canceled) || cmd.Process != nil {
		t.Errorf("started %v", cmd.Process)
	}
}
