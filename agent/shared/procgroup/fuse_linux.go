package procgroup

import "golang.org/x/sys/unix"

// Tests replace these functions, because only root can mount a FUSE volume on all hosts.
var stat, statfs = unix.Stat, unix.Statfs

// mayBeOnFUSE reports whether the file at path is on a FUSE volume, or on a volume that fails to
// report its type. It does not open the file.
func mayBeOnFUSE(path string) bool {
	// All files of a rootless container can be on FUSE. The volume with the system's own programs
	// does not count, because no script can start anyway while it hangs.
	var file, env unix.Stat_t
	if stat(path, &file) == nil && stat(envPath, &env) == nil && file.Dev == env.Dev {
		return false
	}
	var volume unix.Statfs_t
	return statfs(path, &volume) != nil || volume.Type == unix.FUSE_SUPER_MAGIC
}
