//go:build !linux

package reaper

import "os/exec"

// Start starts cmd.
func Start(cmd *exec.Cmd) error { return cmd.Start() }

// Waited does nothing.
func Waited(*exec.Cmd) {}
