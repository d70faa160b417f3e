package file

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Replace makes content the content of a file. After a crash the file has either its old content or
// all of the new: a temporary file in its directory is written, synced and renamed. The file is
// overwritten instead if no other file can be created in its directory, if it belongs to another
// user, or if it is a mount point. An existing file keeps its mode and owner, and on Linux its ACL
// and extended attributes. A new one can be read by its owner only. Symbolic links are followed,
// also to a file that does not exist yet.
//
// If this process can neither keep the owner of a file nor overwrite it, but can create files in
// its directory, the file gets the owner and the mode of a new one. In a container that does not
// map the owner, Replace fails instead.
func Replace(path string, content []byte) error {
	path, err := Target(path)
	if err != nil {
		return err
	}
	return replace(path, path+".tmp", content, privateMode)
}

// ReplaceWithMode is Replace for a file that other programs read. A new file gets mode, whatever
// the umask is. The temporary file is hidden, because a program may read all files of a directory.
func ReplaceWithMode(path string, content []byte, mode fs.FileMode) error {
	path, err := Target(path)
	if err != nil {
		return err
	}
	dir, name := filepath.Split(path)
	return replace(path, dir+"."+name+".tmp", content, mode)
}

// privateMode is the mode with which files are created.
const privateMode = 0o600

// replace replaces path by way of the temporary file sibling.
func replace(path, sibling string, content []byte, mode fs.FileMode) error {
	if err := checkNotDevice(path); err != nil {
		return err
	}
	err := os.Remove(sibling) // left by a crash
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = writeSynced(sibling, os.O_EXCL, content)
	}
	if err == nil {
		err = inherit(sibling, path)
		if errors.Is(err, syscall.EINVAL) && writable(path) {
			err = fs.ErrPermission // a container cannot name an owner that it does not map
		}
		isNew := errors.Is(err, fs.ErrNotExist)
		// If the file cannot be overwritten, a new owner is better than old content.
		if isNew || (errors.Is(err, fs.ErrPermission) && !writable(path)) {
			// The mode comes last, or other users could open the new content of a private file.
			err = widen(sibling, mode)
		}
	}
	if err == nil {
		err = os.Rename(sibling, path)
	}
	switch {
	case err == nil:
		return SyncDir(filepath.Dir(path))
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS), errors.Is(err, syscall.EBUSY):
		_ = os.Remove(sibling)
		return overwrite(path, content)
	}
	_ = os.Remove(sibling)
	return err
}

// Create creates a file that only its owner can read. It fails if the file exists. After an error
// there is no new file. Symbolic links are followed like in Replace.
func Create(path string, content []byte) error {
	path, err := Target(path)
	if err != nil {
		return err
	}
	err = writeSynced(path, os.O_EXCL, content)
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op == "open" {
		return err // a file at path is not from this call
	}
	if err == nil {
		// After a loss of power, an agent could otherwise lack the keyring file that it needs.
		err = SyncDir(filepath.Dir(path))
	}
	if err != nil {
		_ = os.Remove(path)
	}
	return err
}

// widen changes the mode of a file that was created with privateMode.
func widen(path string, mode fs.FileMode) error {
	if mode == privateMode {
		return nil
	}
	return os.Chmod(path, mode)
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

// writeSynced writes a new file and waits until it is on the disk.
func writeSynced(path string, flag int, content []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|flag, privateMode)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}

// overwrite writes a file in place and waits until it is on the disk. If the disk is full, the old
// content stays: the file first gets its new length, and only then its new content.
func overwrite(path string, content []byte) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, privateMode)
	if err != nil {
		return err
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
		err = rewrite(f, content)
		if err != nil {
			_ = rewrite(f, old)
		}
	}
	if err != nil {
		err = errors.Join(err, f.Truncate(int64(len(old))))
	}
	return errors.Join(err, f.Close())
}

// rewrite replaces the content of an open file and waits until it is on the disk.
func rewrite(f *os.File, content []byte) error {
	_, err := f.WriteAt(content, 0)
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
