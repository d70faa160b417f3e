package file

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// Agents on one host or volume can share a keyring file, and then all replace it at the same
// moment. Each attempt therefore has a temporary file with a name of its own, so that no writer
// can rename the incomplete file of another. A writer locks that file while it writes, and the
// next writer removes the files without a lock, which crashes have left. If it removes a file that
// is in use, as on a volume without locks, the writer of that file only has to start again.

const (
	// randomDigits is the number of hexadecimal digits that end the name of a temporary file.
	randomDigits = 16
	// nameBytesMax is the length of the longest name on common file systems.
	nameBytesMax = 255
	// temporaryAttempts limits how often a temporary file is written. Each concurrent writer can
	// spoil one attempt.
	temporaryAttempts = 16
)

// withTemporary writes content to a new private file whose name begins with stem, and calls publish
// with its name once it is on the disk. It then removes that name.
func withTemporary(stem string, content []byte, publish func(temporary string) error) error {
	err := removeLeftovers(stem)
	if err != nil {
		return err
	}
	for range temporaryAttempts {
		var f *os.File
		name := fmt.Sprintf("%s%0*x", prefixFor(stem), randomDigits, rand.Uint64())
		if f, err = openNew(name); err != nil {
			return withStableName(err, name, stem)
		}
		tryLock(f)
		if err = writeSynced(f, content); err == nil {
			err = publish(name)
		}
		wasRemoved := errors.Is(os.Remove(name), fs.ErrNotExist)
		err = withStableName(err, name, stem)
		if err == nil || !wasRemoved {
			break
		}
	}
	return err
}

// prefixFor returns the path of stem's temporary files without their digits.
func prefixFor(stem string) string {
	dir, name := filepath.Split(stem)
	if limit := nameBytesMax - randomDigits - 1; len(name) > limit {
		name = strings.ToValidUTF8(name[:limit], "")
	}
	return dir + name + "-"
}

// removeLeftovers removes the temporary files that are not in use. It returns fs.ErrPermission if it
// may not remove one, as in an append-only directory. Each write would otherwise leave another file
// there, with keys that have been removed from the keyring.
func removeLeftovers(stem string) error {
	dir, prefix := filepath.Split(prefixFor(stem))
	for _, name := range namesIn(dir + ".") {
		digits, hasPrefix := strings.CutPrefix(name, prefix)
		if !hasPrefix || len(digits) != randomDigits || strings.Trim(digits, "0123456789abcdef") != "" {
			continue
		}
		if info, err := os.Lstat(dir + name); err != nil || !info.Mode().IsRegular() || isLocked(dir+name) {
			continue
		}
		if err := os.Remove(dir + name); errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

// namesIn returns the names in a directory. Unlike os.ReadDir, it does not spend time on sorting
// them. It ignores errors, because a directory that cannot be listed may still be writable.
func namesIn(dir string) []string {
	d, err := os.Open(dir)
	if err != nil {
		return nil
	}
	defer d.Close()
	names, _ := d.Readdirnames(0)
	return names
}

// withStableName returns err with stem in place of name. On a full disk, each attempt would
// otherwise have a new error, which callers would log again.
func withStableName(err error, name, stem string) error {
	if err == nil {
		return nil
	}
	return renamedError{err, strings.ReplaceAll(err.Error(), name, stem)}
}

// renamedError is an error with another text.
type renamedError struct {
	err  error
	text string
}

func (e renamedError) Error() string { return e.text }
func (e renamedError) Unwrap() error { return e.err }
