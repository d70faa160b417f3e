//go:build unix

package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

const (
	testTimeout = 3 * time.Minute
	// fakeVariable makes the test binary behave as a fake serf.
	fakeVariable = "PROCESS_TEST_FAKE"
)

func TestMain(m *testing.M) {
	if os.Getenv(fakeVariable) == "" {
		goleak.VerifyTestMain(m)
	}
	os.Exit(fakeSerf(os.Args[1:]))
}

// fakeSerf runs an agent that exits with status 3 at the end of its standard input, or lists two
// members.
func fakeSerf(args []string) int {
	switch {
	case args[0] == "members" && args[1] == "-rpc-addr=empty":
		fmt.Println()
		return 0
	case args[0] == "members":
		fmt.Println("n1\nn2")
		return 0
	case slices.Contains(args, "-broken"):
		fmt.Fprintln(os.Stderr, "==> broken")
		return 1
	}
	fmt.Println("==> Log data will now stream in as it occurs:")
	_, _ = os.Stdin.Read(make([]byte, 1))
	return 3
}

// startFake starts a fake agent. end makes it exit.
func startFake(t *testing.T) (p *Process, out *Output, end func()) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "agent")
	cmd.Env = append(os.Environ(), fakeVariable+"=1")
	out = &Output{}
	cmd.Stdout = out
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if p, err = Start(cmd); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p, out, func() { _ = in.Close() }
}

func TestProcessExits(t *testing.T) {
	p, out, end := startFake(t)
	if !Poll(testTimeout, time.Millisecond, func() bool { return strings.HasSuffix(out.String(), "\n") }) {
		t.Fatalf("got %q, want a line", out)
	}
	if _, err := p.Wait(0); !errors.Is(err, ErrRunning) || !p.Running() || p.PID() == os.Getpid() {
		t.Errorf("before the exit: %v, running %v", err, p.Running())
	}
	end()
	if status, err := p.Wait(testTimeout); status != 3 || err != nil || p.Running() {
		t.Errorf("after the exit: status %d, %v, running %v, want 3", status, err, p.Running())
	}
	if err := p.Signal(syscall.SIGTERM); err == nil {
		t.Error("a signal to an exited process succeeds")
	}
	p.Kill()
}

func TestKillWaitsForExit(t *testing.T) {
	p, _, _ := startFake(t)
	p.Kill()
	if status, err := p.Wait(0); status != -1 || err != nil || p.State() != "signal: killed" {
		t.Errorf("status %d, %v, %s, want -1", status, err, p.State())
	}
}

func TestStopKillsAfterTimeout(t *testing.T) {
	p, _, _ := startFake(t)
	if _, err := p.Stop(syscall.SIGCONT, time.Millisecond); err == nil || p.Running() {
		t.Errorf("got %v, running %v, want an error and an exited process", err, p.Running())
	}
	p, _, _ = startFake(t)
	if _, err := p.Stop(syscall.SIGTERM, testTimeout); err != nil || p.State() != "signal: terminated" {
		t.Errorf("got %v, %s, want a terminated process", err, p.State())
	}
}

func TestMissingProgramIsAnError(t *testing.T) {
	if _, err := Start(exec.Command("/nowhere/program")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Start: got %v, want %v", err, os.ErrNotExist)
	}
	if _, err := Run(exec.Command("/nowhere/program")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Run: got %v, want %v", err, os.ErrNotExist)
	}
}

func TestRunReturnsOutputAndStatus(t *testing.T) {
	got, err := Run(exec.Command("sh", "-c", "echo out; echo err >&2; exit 4"))
	if want := (Result{"out\n", "err\n", 4}); got != want || err != nil {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if got, err := Run(exec.Command("sh", "-c", "kill -9 $$")); err == nil || got.Status != -1 {
		t.Errorf("killed: got %+v, %v, want an error", got, err)
	}
}

func TestPollEndsWithConditionOrTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, tt := range []struct {
			trueAt int // call
			want   bool
			took   time.Duration
		}{{1, true, 0}, {4, true, 3 * time.Second}, {100, false, 11 * time.Second}} {
			calls, start := 0, time.Now()
			got := Poll(10*time.Second, time.Second, func() bool { calls++; return calls == tt.trueAt })
			if took := time.Since(start); got != tt.want || took != tt.took {
				t.Errorf("true at call %d: got %v after %v, want %v after %v", tt.trueAt, got, took, tt.want, tt.took)
			}
		}
	})
}

func TestLineWriterSplitsLines(t *testing.T) {
	var got []string
	l := &lineWriter{onLine: func(line string) { got = append(got, line) }}
	long := strings.Repeat("x", lineBytesMax)
	for _, part := range []string{"a", "b\nc\n\nd", "", "e\n", long, "yy", "\nz\n", "no end"} {
		if n, err := l.Write([]byte(part)); n != len(part) || err != nil {
			t.Fatalf("got %d, %v", n, err)
		}
	}
	if want := []string{"ab", "c", "", "de", long, "z"}; !slices.Equal(got, want) {
		t.Errorf("got %.200q, want %.200q", got, want)
	}
}
