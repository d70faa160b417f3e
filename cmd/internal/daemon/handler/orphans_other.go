//go:build !linux

package handler

// reapOrphans does nothing: only Linux has containers.
func reapOrphans() {}
