//go:build unix

package main

import (
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// runProcess returns "serf run" as a separate process, for a cluster of two members. Each adds its
// name to the file starts, and then runs the payload as a script.
func runProcess(t *testing.T, args ...string) (cmd *exec.Cmd, starts string, n2 *runningCommand) {
	t.Helper()
	starts = filepath.Join(t.TempDir(), "starts")
	handler := `-event-handler=query:sh=echo $SERF_SELF_NAME >>'` + starts + `'; exec sh`
	n1 := startAgent(program{}, "n1", handler)
	addrs := n1.awaitOutput(t, banner)
	n2 = startAgent(program{}, "n2", handler, "-join="+addrs[1])
	t.Cleanup(func() {
		for _, a := range []*runningCommand{n1, n2} {
			a.stop()
			<-a.exited
		}
	})
	n1.awaitOutput(t, "EventMemberJoin: n2")
	n2.awaitOutput(t, banner)
	cmd = exec.Command("serf", append([]string{"run", "-rpc-addr=" + addrs[2], "sh"}, args...)...)
	return cmd, starts, n2
}

// Status 1 would tell the caller that it is safe to repeat the run.
func TestRunWithLostOutputStopsWithStatus2(t *testing.T) {
	for _, args := range [][]string{{"-all", "-batch=1"}, {"-node=n2"}, {"-node=n2", "-format=json"}} {
		cmd, starts, _ := runProcess(t, args...)
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		_ = r.Close()
		cmd.Stdout, cmd.Stderr = w, w
		err = cmd.Run()
		_ = w.Close()
		if started, _ := os.ReadFile(starts); cmd.ProcessState.ExitCode() != exitStarted || string(started) != "n2\n" {
			t.Errorf("%q: %v after starts on %q", args, err, started)
		}
	}
}

func TestRunReportsOutcomesAfterHangup(t *testing.T) {
	// With a handler here, the command does not inherit an ignored signal.
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, syscall.SIGHUP)
	defer signal.Stop(handled)
	cmd, _, n2 := runProcess(t, "-all", "-batch=1", "exec sleep 60")
	var out strings.Builder
	cmd.Stdout = &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(testTimeout, func() { _ = cmd.Process.Kill() }).Stop()
	n2.awaitOutput(t, "Run 'sh' .* started")
	_ = cmd.Process.Signal(syscall.SIGHUP)
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != exitStarted || !strings.Contains(out.String(), "1 unknown, 1 skipped") {
		t.Errorf("%v; output:\n%s", err, &out)
	}
}

func TestDoctorLeadsToTheLogOfAFailedRun(t *testing.T) {
	a := startAgent(program{}, "n1", "-event-handler=query:deploy=echo broken; exit 3")
	defer func() {
		a.stop()
		<-a.exited
	}()
	addr := a.awaitOutput(t, banner)[2]
	if out, _, status := runOn(addr, false, "run", "-node=n1", "deploy"); status != exitStarted {
		t.Fatalf("exit status %d:\n%s", status, out)
	}
	out, _, _ := runOn(addr, false, "doctor")
	_, text, found := strings.Cut(out, `search the agent's log for "`)
	text, _, _ = strings.Cut(text, `"`)
	if !found {
		t.Fatalf("no remedy in:\n%s", out)
	}
	a.awaitOutput(t, text+": broken")
}

func TestSignalsDuringDrainStartNoScript(t *testing.T) {
	service, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	_, port, _ := net.SplitHostPort(service.Addr().String())
	a := startAgent(program{}, "n1", "-event-handler=query:deploy=true", "-tag=port_db="+port, "-check=db=tcp", slowChecks)
	defer func() {
		a.stop()
		<-a.exited
	}()
	addr := a.awaitOutput(t, banner)[2]
	for _, signals := range [][]os.Signal{{os.Interrupt}, {os.Interrupt, os.Interrupt}, {syscall.SIGTERM}} {
		c := startCommand("run", "-rpc-addr="+addr, "-node=n1", "-drain=1h", "-follow", "deploy")
		c.awaitOutput(t, "n1 > draining")
		for _, s := range signals {
			c.signals <- s
		}
		c.awaitOutput(t, "skipped +n1 +cancelled before the script started")
		c.checkExit(t, exitFailure)
	}
}
