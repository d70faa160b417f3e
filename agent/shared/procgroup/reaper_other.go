//go:build !linux

package procgroup

import "os/exec"

// startWatched starts cmd.
func startWatched(cmd *exec.Cmd) error { return cmd.Start() }

// noteWaited does nothing.
func noteWaited(*exec.Cmd) {}
