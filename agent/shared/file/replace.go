package file

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// Replace makes content the content of a file. After a crash the file has either its old content or
// all of the new: a temporary file in its directory is written, synced and renamed. The file is
// overwritten instead if no other file can be created or removed in its directory, if it belongs to
// another user, or if it is a mount point. An existing file keeps its mode and owner, and on Linux
// its ACL and extended attributes. A new one can be read by its owner only. Symbolic links are
// followed, also to a file that does not exist yet. Except on Windows, several processes may replace
// a file concurrently.
//
// If this process can neither keep the owner of a file nor overwrite it, but can create files in
// its directory, the file gets the owner and the mode of a new one. In a container that does not
// map the owner, Replace fails instead.
func Replace(path string, content []byte) error {
	path, err := Target(path)
	if err != nil {
		return err
	}
	return replace(path, path+".tmp", content, func(string) error { return nil })
}

// privateMode is the mode with which files are created.
const privateMode = 0o600

// replace replaces path by way of a temporary file whose name begins with stem. It calls prepare
// with that file if it cannot inherit the rights of path.
func replace(path, stem string, content []byte, prepare func(temporary string) error) error {
	if err := checkNotDevice(path); err != nil {
		return err
	}
	err := withTemporary(stem, content, func(temporary string) error {
		if err := imitate(temporary, path, prepare); err != nil {
			return err
		}
		return os.Rename(temporary, path)
	})
	switch {
	case err == nil:
		return SyncDir(filepath.Dir(path))
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS), errors.Is(err, syscall.EBUSY):
		return overwrite(path, content)
	}
	return err
}

// imitate gives a temporary file the rights of path, or else calls prepare.
func imitate(temporary, path string, prepare func(temporary string) error) error {
	err := inherit(temporary, path)
	if errors.Is(err, syscall.EINVAL) && writable(path) {
		return fs.ErrPermission // a container cannot name an owner that it does not map
	}
	isNew := errors.Is(err, fs.ErrNotExist)
	// If the file cannot be overwritten, a new owner is better than old content.
	if isNew || (errors.Is(err, fs.ErrPermission) && !writable(path)) {
		return prepare(temporary)
	}
	return err
}

// Create creates a file that only its owner can read. It fails if the file exists. After an error
// there is no new file. Symbolic links are followed like in Replace. The file appears with all of
// its content, unless its file system has no hard links.
func Create(path string, content []byte) error {
	path, err := Target(path)
	if err != nil {
		return err
	}
	err = withTemporary(path+".tmp", content, func(temporary string) error { return os.Link(temporary, path) })
	if err != nil { // this attempt also yields the error that names path
		err = createInPlace(path, content)
	}
	if err != nil {
		return err
	}
	// After a loss of power, an agent could otherwise lack the keyring file that it needs.
	if err = SyncDir(filepath.Dir(path)); err != nil {
		_ = os.Remove(path)
	}
	return err
}

// createInPlace is Create without a temporary file.
func createInPlace(path string, content []byte) error {
	f, err := openNew(path)
	if err != nil {
		return err
	}
	if err = writeSynced(f, content); err != nil {
		_ = os.Remove(path)
	}
	return err
}

// inherit gives a file the owner, the attributes and the mode of the file that it replaces. Without
// such a file, the error is fs.ErrNotExist.
func inherit(path, old string) error {
	info, err := os.Stat(old)
	if err == nil {
		err = InheritOwner(path, info)
	}
	if err == nil {
		err = inheritAttributes(path, old)
		err = cmp.Or(os.Chmod(path, info.Mode().Perm()), err)
	}
	return err
}

// writable reports whether a file can be overwritten.
func writable(path string) bool {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	return err == nil && f.Close() == nil
}

// openNew creates a private file. It fails if the file exists.
func openNew(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, privateMode)
}

// writeSynced writes to f, waits until it is on the disk, and closes it.
func writeSynced(f *os.File, content []byte) error {
	_, err := f.Write(content)
	return errors.Join(err, syncFile(f), f.Close())
}

// syncFile is replaced by tests, to act while a file is being written.
var syncFile = (*os.File).Sync

const (
	// lockTimeout is how long overwrite waits for another writer, which may be frozen.
	lockTimeout       = 2 * time.Second
	lockRetryInterval = 5 * time.Millisecond
)

// overwrite writes a file in place and waits until it is on the disk. If the disk is full, the old
// content stays: the file first gets its new length, and only then its new content.
func overwrite(path string, content []byte) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, privateMode)
	if err != nil {
		return err
	}
	// Another agent may overwrite the same file, and must not change its length meanwhile.
	for end := time.Now().Add(lockTimeout); !tryLock(f) && time.Now().Before(end); {
		time.Sleep(lockRetryInterval)
	}
	old, err := io.ReadAll(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	if missing := len(content) - len(old); missing > 0 {
		// Newlines, because a JSON file stays valid if the process crashes now.
		_, err = f.Write(bytes.Repeat([]byte("\n"), missing))
		err = cmp.Or(err, f.Sync())
	}
	if err == nil {
		err = rewrite(f, content, len(old))
		if err != nil {
			_ = rewrite(f, old, len(content))
		}
	}
	if err != nil {
		err = errors.Join(err, f.Truncate(int64(len(old))))
	}
	return errors.Join(err, f.Close())
}

// rewrite replaces the content of an open file of oldLen bytes, and waits until it is on the disk.
func rewrite(f *os.File, content []byte, oldLen int) error {
	// Until the truncation, the end of a longer content would otherwise follow the new one.
	padding := bytes.Repeat([]byte("\n"), max(oldLen-len(content), 0))
	_, err := f.WriteAt(slices.Concat(content, padding), 0)
	if err == nil {
		err = f.Truncate(int64(len(content)))
	}
	return cmp.Or(err, f.Sync())
}

// SyncDir makes creations and renames in a directory durable. It does nothing where the system does
// not support that.
func SyncDir(path string) error {
	d, err := os.Open(path)
	if err == nil {
		err = errors.Join(syncOpenDir(d), d.Close())
	}
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}

// syncOpenDir is replaced by tests, because only a loss of power shows the effect of a sync.
var syncOpenDir = (*os.File).Sync
