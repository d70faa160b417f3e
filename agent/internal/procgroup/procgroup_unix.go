//go:build unix

package procgroup

import (
	"os"
	"os/exec"
	"slices"
	"syscall"
)

func isolate(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// program holds the sessions of a program that is being ended.
type program struct{ sessions []int }

func newProgram(first *os.Process) *program { return &program{[]int{first.Pid}} }

// terminate also sends SIGCONT, because a stopped process cannot handle SIGTERM.
func (p *program) terminate() { p.signal(syscall.SIGTERM, syscall.SIGCONT) }

func (p *program) kill() { p.signal(syscall.SIGKILL) }

// isLeft forgets empty sessions, because other programs may get their IDs.
func (p *program) isLeft() bool {
	p.sessions = slices.DeleteFunc(p.sessions, func(session int) bool { return len(groups(session)) == 0 })
	return len(p.sessions) > 0
}

func (p *program) signal(signals ...syscall.Signal) {
	// This comes first, because a signal can end the process that links two sessions.
	for i := 0; i < len(p.sessions); i++ {
		for _, inner := range innerSessions(p.sessions[i]) {
			if !slices.Contains(p.sessions, inner) {
				p.sessions = append(p.sessions, inner)
			}
		}
	}
	for _, session := range p.sessions {
		for _, group := range groups(session) {
			for _, s := range signals {
				_ = syscall.Kill(-group, s) // isLeft reports those that the signal does not reach
			}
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
