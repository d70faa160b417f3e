//go:build !linux

package agentcmd

// reserveThreads does nothing, because only Linux counts threads towards the limit of processes.
func reserveThreads() {}
