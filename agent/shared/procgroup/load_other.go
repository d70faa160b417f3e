//go:build !linux

package procgroup

import "os/exec"

// loadInChild does nothing, because Go uses vfork only on Linux.
func loadInChild(*exec.Cmd) error { return nil }
