package handler

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/agent/shared/procgroup"
	"serf/sim/testutil"
)

func TestOrphansAreReapedAndScriptsKeepTheirStatus(t *testing.T) {
	testutil.NeedFeature(t, "PR_SET_CHILD_SUBREAPER", unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0))
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), orphanTestVariable+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.HasSuffix(string(out), "reaped\n") {
		t.Errorf("%v, output:\n%s", err, out)
	}
}

func init() { orphanTest = runOrphanTest }

// runOrphanTest runs scripts in a process that adopts orphans, like process 1 of a container.
func runOrphanTest() error {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return err
	}
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, syscall.SIGCHLD)
	procgroup.ReapOrphans(exits)
	var s shell
	defer s.close()
	var orphans []int
	for i := range 20 {
		o := s.run(context.Background(), runRequest{script: "sh -c 'sleep 0.1 >/dev/null 2>&1 & echo $!'; exit " + strconv.Itoa(i+1), keep: 100})
		if want := fmt.Sprintf("exit status %d", i+1); o.err == nil || o.err.Error() != want {
			return fmt.Errorf("script ended with %v, want %s", o.err, want)
		}
		if err := procgroup.Run(context.Background(), exec.Command("false")); fmt.Sprint(err) != "exit status 1" {
			return fmt.Errorf("the program of a check ended with %v", err)
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(o.output.bytes())))
		if err != nil {
			return err
		}
		orphans = append(orphans, pid)
	}
	deadline := time.Now().Add(patience)
	for _, pid := range orphans {
		for syscall.Kill(pid, 0) == nil { // a zombie is still there
			if time.Now().After(deadline) {
				return fmt.Errorf("process %d is still there", pid)
			}
			<-time.After(10 * time.Millisecond)
		}
	}
	fmt.Println("reaped")
	return nil
}
