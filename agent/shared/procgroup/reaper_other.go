//go:build !linux

package procgroup

import "os/exec"

// Start starts cmd.
func Start(cmd *exec.Cmd) error { return cmd.Start() }

// Waited does nothing.
func Waited(*exec.Cmd) {}
