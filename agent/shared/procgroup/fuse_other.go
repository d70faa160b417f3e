//go:build !linux

package procgroup

// mayBeOnFUSE returns false, because FUSE is known to delay other programs only on Linux.
func mayBeOnFUSE(string) bool { return false }
