//go:build !unix

package file

import (
	"io/fs"
	"os"
	"syscall"
)

// InheritOwner does nothing: a new file has the rights of its directory.
func InheritOwner(string, fs.FileInfo) error { return nil }

func ownerOf(fs.FileInfo) (uid, gid int) { return -1, -1 }

func setOwner(string, int, int) error { return nil }

// canCreate returns an error if dir is not a directory. Only an attempt would show whether this
// process has the right to create files in it.
func canCreate(dir string) error {
	info, err := os.Stat(dir)
	if err == nil && !info.IsDir() {
		return syscall.ENOTDIR
	}
	return err
}

// canWrite returns an error if this process cannot write to an existing file.
func canWrite(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return f.Close()
}
