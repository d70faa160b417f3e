package file

import (
	"fmt"
	"io"
	"io/fs"
	"os"
)

// Read returns the content of a file, which may also be a pipe. It fails if there are more than
// bytesMax bytes.
func Read(path string, bytesMax int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(f, path, bytesMax)
}

// Unchanged reports whether a file need not be read again. before is from the time of the last
// read. Either can be nil. A pipe never changes: its writer has gone, so a second read would find
// nothing, or wait forever.
func Unchanged(before, now fs.FileInfo) bool {
	if before == nil || now == nil || !os.SameFile(before, now) {
		return false
	}
	return now.Mode().Type() == fs.ModeNamedPipe || (before.Size() == now.Size() && before.ModTime().Equal(now.ModTime()))
}

// ReadAll returns everything that r contains. It fails if that is more than bytesMax bytes. The
// error refers to r by name.
func ReadAll(r io.Reader, name string, bytesMax int) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, int64(bytesMax)+1))
	if err != nil {
		return nil, err
	}
	if len(content) > bytesMax {
		return nil, fmt.Errorf("%s has more than %d bytes", name, bytesMax)
	}
	return content, nil
}
