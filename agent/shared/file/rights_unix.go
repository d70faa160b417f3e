//go:build unix

package file

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// InheritOwner gives a file the owner and the group in info.
func InheritOwner(path string, info fs.FileInfo) error {
	uid, gid := ownerOf(info)
	return setOwner(path, uid, gid)
}

// ownerOf returns the owner and the group in info. They are -1 if they are unknown.
func ownerOf(info fs.FileInfo) (uid, gid int) {
	if is, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(is.Uid), int(is.Gid)
	}
	return -1, -1
}

func setOwner(path string, uid, gid int) error { return os.Chown(path, uid, gid) }

// canCreate returns an error if this process cannot create files in a directory.
func canCreate(dir string) error { return access(dir+"/.", unix.W_OK|unix.X_OK) }

// canWrite returns an error if this process cannot write to an existing file.
func canWrite(path string) error { return access(path, unix.W_OK) }

func access(path string, mode uint32) error {
	return unix.Faccessat(unix.AT_FDCWD, path, mode, unix.AT_EACCESS)
}
