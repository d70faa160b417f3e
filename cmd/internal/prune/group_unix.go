//go:build unix

package prune

import (
	"os"
	"syscall"
)

// ownGroup gives a program its own session, so that signals reach the children of a script. A
// prompt for a password then fails as under cron; in a mere process group, it would hang.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

// terminate asks the group of p to exit. Unlike SIGKILL, sudo and timeout pass this signal on.
func terminate(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGTERM) }

func kill(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) }
