//go:build !linux

package daemon

// reserveThreads does nothing, because only Linux counts threads towards the limit of processes.
func reserveThreads() {}
