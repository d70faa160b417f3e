package file

import (
	"errors"
	"io/fs"
	"os"
)

// IsPipe reports whether path is a pipe, or another file that can be read only once, such as a
// terminal. A second read would find nothing, or wait forever for a writer.
func IsPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && isPipe(info)
}

func isPipe(info fs.FileInfo) bool { return !info.Mode().IsRegular() && !info.IsDir() }

// ErrLatePipe is the error for a pipe that has appeared while the agent runs.
var ErrLatePipe = errors.New("a pipe is only read at startup; use a regular file, or restart the agent")

// A Follower notices when a file has to be read again. It is not safe for concurrent use.
type Follower struct {
	path string
	info fs.FileInfo // at the last successful read; nil after an error
}

// Follow returns a Follower for the file at path. Call it before the first read, so that a change
// during that read is noticed.
func Follow(path string) Follower {
	info, _ := os.Stat(path)
	return Follower{path, info}
}

// Update calls read if the file has changed, and returns its error or that of examining the file.
// After an error, the next call tries again, because a new owner or mode can make a file readable
// without changing its content.
//
// Update never calls read for a pipe. What came from a pipe at the start stays valid, even if that
// pipe is removed, until a regular file takes its place.
func (f *Follower) Update(read func() error) error {
	info, err := os.Stat(f.path)
	wasPipe := f.info != nil && isPipe(f.info)
	switch {
	case wasPipe && (err != nil || !info.Mode().IsRegular()):
		return nil
	case err != nil:
		// The file is missing, or its directory is closed.
	case isPipe(info):
		err = &fs.PathError{Op: "open", Path: f.path, Err: ErrLatePipe}
	case f.info != nil && isSameVersion(f.info, info):
		return nil
	default:
		err = read()
	}
	f.info = info
	if err != nil {
		f.info = nil
	}
	return err
}

// Retry makes the next Update read the file even if it has not changed, unless it is a pipe.
func (f *Follower) Retry() {
	if f.info != nil && !isPipe(f.info) {
		f.info = nil
	}
}

func isSameVersion(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
