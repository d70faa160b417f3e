// Package blocking makes the standard output and error of a command wait for their reader.
//
// All programs of a CI job share one pipe, and with it the flag O_NONBLOCK. Node.js sets that flag.
// Package os waits for a non-blocking file only if it was so when the process started. Otherwise a
// write to a full pipe fails with EAGAIN.
package blocking

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"
)

// The delay before a write is repeated doubles from retryMin to retryMax while nothing is read.
// Clearing the flag instead would disturb the other programs.
const (
	retryMin = time.Millisecond
	retryMax = 50 * time.Millisecond
)

// Writer returns a writer that waits while w, a file, is full. It returns any other w as it is.
func Writer(w io.Writer) io.Writer {
	if f, ok := w.(*os.File); ok {
		return &writer{file: f}
	}
	return w
}

// File returns the file that w is or that Writer has made it from, or nil.
func File(w io.Writer) *os.File {
	if b, ok := w.(*writer); ok {
		return b.file
	}
	f, _ := w.(*os.File)
	return f
}

type writer struct {
	mu   sync.Mutex // keeps the parts of a write together
	file *os.File
}

func (w *writer) Write(b []byte) (written int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for delay := retryMin; ; delay = min(2*delay, retryMax) {
		n, err := w.file.Write(b[written:])
		written += n
		if !errors.Is(err, syscall.EAGAIN) {
			return written, err
		}
		if n > 0 {
			delay = retryMin
		}
		time.Sleep(delay)
	}
}

// Stat describes the file.
func (w *writer) Stat() (fs.FileInfo, error) { return w.file.Stat() }
