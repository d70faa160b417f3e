package process

import (
	"os/exec"
	"syscall"
)

// setAttributes makes the kernel kill the program when this process exits. The program gets a
// process group of its own, so that Ctrl-C in a terminal reaches only this process.
func setAttributes(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	cmd.SysProcAttr.Setpgid = !cmd.SysProcAttr.Setsid // a new session includes a new group
}
