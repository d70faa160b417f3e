//go:build unix && !linux

package procgroup

import (
	"os"
	"os/exec"
	"slices"
)

// members is the process group of a program.
type members struct {
	first  int
	groups []int
}

func newMembers(*exec.Cmd) *members { return new(members) }

// leaveTerminal gives cmd a session of its own if the agent has a terminal. A script that asks for
// a password would otherwise be stopped, and block later events. On these systems, only a new
// session reliably gives up the terminal. The session is also a new process group.
func leaveTerminal(cmd *exec.Cmd) (done func()) {
	if terminal, err := os.Open("/dev/tty"); err == nil {
		_ = terminal.Close()
		cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Setsid = false, true
	}
	return func() {}
}

// running returns the ID of the group in place of its processes, which are not known.
func (m *members) running() []int {
	m.groups = slices.DeleteFunc(slices.Clone(m.groups), isEmpty)
	return m.groups
}

func (m *members) anyRecent() bool { return !isEmpty(m.first) }
