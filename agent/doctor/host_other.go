//go:build !linux

package doctor

func diskOf(string) (d disk, ok bool)            { return disk{}, false }
func otherWriter(path string) process            { return process{} }
func descriptors() (used, limit uint64, ok bool) { return 0, 0, false }
func clockSynchronised() (synchronised, ok bool) { return false, false }
func portOwner(network string, port int) process { return process{} }
