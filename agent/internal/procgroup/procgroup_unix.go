//go:build unix

package procgroup

import (
	"os"
	"os/exec"
	"syscall"
)

func isolate(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// terminate also sends SIGCONT, because a stopped process cannot handle SIGTERM.
func terminate(first *os.Process) { signal(first, syscall.SIGTERM, syscall.SIGCONT) }

func kill(first *os.Process) { signal(first, syscall.SIGKILL) }

func isLeft(first *os.Process) bool { return len(groups(first.Pid)) > 0 }

func signal(first *os.Process, signals ...syscall.Signal) {
	for _, group := range groups(first.Pid) {
		for _, s := range signals {
			_ = syscall.Kill(-group, s) // isLeft reports those that the signal does not reach
		}
	}
}

// leadingGroup returns the process group of the leader of a session, unless it is empty.
func leadingGroup(session int) []int {
	if syscall.Kill(-session, 0) == syscall.ESRCH {
		return nil
	}
	return []int{session}
}
