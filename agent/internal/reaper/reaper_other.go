//go:build !linux

package reaper

import "os/exec"

// On does nothing: only Linux has containers.
func On() (off func()) { return func() {} }

// Start starts cmd.
func Start(cmd *exec.Cmd) error { return cmd.Start() }

// Waited does nothing.
func Waited(*exec.Cmd) {}
