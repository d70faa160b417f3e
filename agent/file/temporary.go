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

// removeLeftovers removes the temporary files that are not in use. Versions before 1.0.0 named
// their file stem.
func removeLeftovers(stem string) error {
	if err := os.Remove(stem); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	dir, prefix := filepath.Split(prefixFor(stem))
	entries, _ := os.ReadDir(dir + ".") // a directory that cannot be listed may still be writable
	for _, e := range entries {
		digits, hasPrefix := strings.CutPrefix(e.Name(), prefix)
		isRandom := len(digits) == randomDigits && strings.Trim(digits, "0123456789abcdef") == ""
		if hasPrefix && isRandom && e.Type().IsRegular() && !isLocked(dir+e.Name()) {
			_ = os.Remove(dir + e.Name())
		}
	}
	return nil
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
