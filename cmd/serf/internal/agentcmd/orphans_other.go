//go:build !linux

package agentcmd

// reapOrphans does nothing: only Linux has containers.
func reapOrphans() {}
