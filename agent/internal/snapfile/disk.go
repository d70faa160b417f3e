package snapfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"

	"serf/agent/shared/file"
)

// disk is the part of a file system that a File needs. Tests use one that fails and loses writes.
type disk interface {
	Open(path string, flag int, mode fs.FileMode) (diskFile, error)
	Stat(path string) (fs.FileInfo, error)
	Rename(from, to string) error
	// RenamesOpenFiles reports whether Rename works while one of the files is open.
	RenamesOpenFiles() bool
	Remove(path string) error
	// Holds reports whether path still refers to file and the file has the given size. It returns
	// true if this cannot be determined.
	Holds(path string, file diskFile, size int64) bool
	SyncDir(path string) error
}

// diskFile is an open file. Reads and writes have separate offsets.
type diskFile interface {
	io.Reader
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	Sync() error
}

// osDisk is the file system of the host.
type osDisk struct{}

var _ disk = osDisk{}

func (osDisk) Open(path string, flag int, mode fs.FileMode) (diskFile, error) {
	f, err := os.OpenFile(path, flag, mode)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (osDisk) Stat(path string) (fs.FileInfo, error) { return os.Stat(path) }

// Rename preserves the owner of a replaced file if possible. An agent that was once started as root
// must not lock out its normal user.
func (osDisk) Rename(from, to string) error {
	if info, err := os.Stat(to); err == nil {
		_ = file.InheritOwner(from, info)
	}
	return os.Rename(from, to)
}

func (osDisk) RenamesOpenFiles() bool { return runtime.GOOS != "windows" }

func (osDisk) Remove(path string) error { return os.Remove(path) }

func (osDisk) Holds(path string, f diskFile, size int64) bool {
	named, err := os.Stat(path)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	open, err := f.(*os.File).Stat()
	return err != nil || (os.SameFile(named, open) && named.Size() == size)
}

func (osDisk) SyncDir(path string) error { return file.SyncDir(path) }
