package file

import (
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"
)

// Read returns the content of a file, which may also be a pipe. It fails if there are more than
// bytesMax bytes.
func Read(path string, bytesMax int) ([]byte, error) {
	start := new(time.Now())
	reads.Store(start, path)
	defer reads.Delete(start)
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(f, path, bytesMax)
}

// reads has the path of each call of Read in progress, by the address of its start time.
var reads sync.Map

// SlowReads returns the sorted paths that Read has been reading for at least d, such as pipes
// without a writer and files on a hung disk.
func SlowReads(d time.Duration) (paths []string) {
	for start, path := range reads.Range {
		if time.Since(*start.(*time.Time)) >= d {
			paths = append(paths, path.(string))
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// ReadAll returns everything that r contains. It fails if that is more than bytesMax bytes. The
// error refers to r by name.
func ReadAll(r io.Reader, name string, bytesMax int) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, int64(bytesMax)+1))
	if err != nil {
		return nil, err
	}
	if len(content) > bytesMax {
		return nil, fmt.Errorf("%s is larger than %d bytes", name, bytesMax)
	}
	return content, nil
}
