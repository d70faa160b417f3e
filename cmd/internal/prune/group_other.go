//go:build !unix

package prune

import (
	"os"
	"syscall"
)

func ownGroup() *syscall.SysProcAttr { return nil }

// terminate kills immediately, because Windows has no signal that asks a program to exit.
func terminate(p *os.Process) { kill(p) }

// kill does not end the children of p.
func kill(p *os.Process) { _ = p.Kill() }
