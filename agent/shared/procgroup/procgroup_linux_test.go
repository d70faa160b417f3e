package procgroup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"serf/sim/testutil"
)

// child prints its process ID and runs for long.
const child = `sh -c 'echo $$; exec sleep 600'`

// shell returns a command for script, and a function that waits for a line with a process ID.
func shell(t *testing.T, script string) (cmd *exec.Cmd, printed func() int) {
	if strings.Contains(script, "timeout ") {
		testutil.NeedPrograms(t, "timeout")
	}
	r, w, err := os.Pipe()
	testutil.Require(t, err)
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	cmd = exec.Command("sh", "-c", script)
	cmd.Stdout, cmd.Dir = w, t.TempDir()
	return cmd, func() int {
		testutil.Require(t, r.SetReadDeadline(time.Now().Add(testutil.HangTimeout)))
		line, err := bufio.NewReader(r).ReadString('\n')
		testutil.Require(t, err)
		pid, err := strconv.Atoi(strings.TrimSpace(line))
		if err != nil {
			t.Fatal(err)
		}
		return pid
	}
}

func mustStart(ctx context.Context, t *testing.T, cmd *exec.Cmd) *Program {
	p, err := Start(ctx, cmd)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func runs(pid int) bool {
	p, ok := readProcess(pid)
	return ok && !p.exited
}

func TestEndedProgramLeavesNothing(t *testing.T) {
	for script, want := range map[string]string{
		child + "; true":                  "signal: terminated",
		child + " & wait":                 "signal: terminated",
		"timeout 600 " + child + "; true": "signal: terminated",
		"(trap '' TERM; timeout 600 env --ignore-signal=TERM " + child + ") & wait":                                           "signal: terminated",
		"env -i timeout 600 " + child + "; true":                                                                              "signal: terminated",
		"mkfifo pid; (timeout 600 " + child + " >pid &); head -n 1 pid; sleep 600":                                            "signal: terminated",
		"exec perl -e 'setpgrp(0, 0) or die; exec @ARGV' " + child:                                                            "signal: terminated",
		"trap '' TERM; " + child + "; true":                                                                                   "signal: killed",
		"trap 'exit 7' TERM; " + child + " & wait":                                                                            "exit status 7",
		"trap 'exit 0' TERM; " + child + " & wait":                                                                            "context canceled",
		`trap 'exit 7' TERM; (while ! grep -q stopped /proc/$$/status; do kill -0 $$ || exit; done; echo $$) & kill -STOP $$`: "exit status 7",
	} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			if strings.Contains(script, "perl") {
				testutil.NeedPrograms(t, "perl")
			}
			if strings.Contains(script, "--ignore-signal") {
				testutil.NeedFeature(t, "env --ignore-signal", exec.Command("env", "--ignore-signal=TERM", "true").Run())
			}
			cmd, printed := shell(t, script)
			ctx, cancel := context.WithCancel(t.Context())
			p := mustStart(ctx, t, cmd)
			pid := printed()
			cancel()
			if killed, err := p.Wait(ctx); !killed || err == nil || err.Error() != want || runs(pid) {
				t.Errorf("got killed %v and %v, want %s; the child runs: %v", killed, err, want, runs(pid))
			}
		})
	}
}

func TestOnlySessionsUnderSuEndWithTheProgram(t *testing.T) {
	testutil.NeedPrograms(t, "setsid")
	for name, survives := range map[string]bool{"su": false, "runuser": false, "starter": true} {
		// Like su, this parent waits for a command in a new session, but it needs no privileges.
		cmd, printed := shell(t, `ln -s /bin/sh `+name+`; ./`+name+` -c 'setsid sh -c "sleep 600 & echo \$!; wait"; true'; true`)
		ctx, cancel := context.WithCancel(t.Context())
		p := mustStart(ctx, t, cmd)
		pid := printed()
		cancel()
		if killed, _ := p.Wait(ctx); !killed || runs(pid) != survives {
			t.Errorf("%s: killed: %v; the inner process runs: %v", name, killed, runs(pid))
		}
		if runs(pid) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

func TestOnlyRunEndsBackgroundProcesses(t *testing.T) {
	testutil.NeedPrograms(t, "setsid")
	wait := func(ctx context.Context, cmd *exec.Cmd) error {
		_, err := mustStart(ctx, t, cmd).Wait(ctx)
		return err
	}
	for _, c := range []struct {
		run      func(context.Context, *exec.Cmd) error
		prefix   string
		survives bool
	}{{wait, "", true}, {Run, "", false}, {Run, "timeout 600", false}, {Run, "trap '' TERM;", false}, {Run, "setsid", true}} {
		cmd, printed := shell(t, "mkfifo pid; "+c.prefix+" "+child+" >pid & head -n 1 pid")
		if err := c.run(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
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

func TestProgramCanCreateItsProcessGroup(t *testing.T) {
	testutil.NeedPrograms(t, "perl")
	if err := Run(t.Context(), exec.Command("perl", "-e", "setpgrp(0, 0) or die $!")); err != nil {
		t.Error(err)
	}
}

func TestEndingAProgramSparesTheOthers(t *testing.T) {
	script := "mkfifo pid; (timeout 600 " + child + " >pid &); head -n 1 pid; sleep 600"
	var pids []int
	var ends []func()
	for range 2 {
		cmd, printed := shell(t, script)
		ctx, cancel := context.WithCancel(t.Context())
		p := mustStart(ctx, t, cmd)
		pids, ends = append(pids, printed()), append(ends, func() { cancel(); _, _ = p.Wait(ctx) })
	}
	defer ends[1]()
	ends[0]()
	if runs(pids[0]) || !runs(pids[1]) {
		t.Errorf("the ended program runs: %v; the other one runs: %v", runs(pids[0]), runs(pids[1]))
	}
}

func TestRemainingProcessesAreNamed(t *testing.T) {
	t.Parallel()
	cmd, printed := shell(t, "(trap '' TERM; exec "+child+") & wait")
	ctx, cancel := context.WithCancel(t.Context())
	p := mustStart(ctx, t, cmd)
	pid := printed()
	before := p.Remaining()
	cancel()
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = p.Wait(ctx) })
	testutil.Eventually(t, "only the child remains", func() bool { return slices.Equal(p.Remaining(), []int{pid}) })
	_ = syscall.Kill(pid, syscall.SIGKILL)
	wg.Wait()
	if len(before)+len(p.Remaining()) > 0 {
		t.Errorf("got %v before the end, and %v after it", before, p.Remaining())
	}
	if got := FormatIDs(make([]int, namedMax+2)); got != "; process IDs:"+strings.Repeat(" 0", namedMax)+" and 2 more" {
		t.Errorf("got %q", got)
	}
}

func TestOnlyNewProcessesAreExaminedAfterARun(t *testing.T) {
	for _, c := range []struct {
		first, last int
		want        []int // nil: all of /proc
	}{{70, 72, []int{70, 71, 72}}, {70, 70, []int{70}}, {70, 69, nil}, {70, 0, nil}, {70, 71 + recentMax, nil}} {
		got := between(c.first, c.last)
		if (!slices.Equal(got, c.want) && (c.want != nil || !slices.Contains(got, 1))) || len(got) == 0 {
			t.Errorf("from %d to %d: got %v", c.first, c.last, got)
		}
	}
}

func TestLastProcessIDIsKnown(t *testing.T) {
	if load, err := os.ReadFile("/proc/loadavg"); err != nil || strings.HasSuffix(string(load), " 0\n") {
		testutil.NeedFeature(t, "the last process ID", fmt.Errorf("/proc/loadavg has %q", load))
	}
	if lastID() == 0 {
		t.Error("the last process ID is not known")
	}
}
