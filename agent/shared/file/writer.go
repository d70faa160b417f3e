package file

import (
	"fmt"
	"sync"
	"time"
)

// Patience is the maximum time to wait for a disk that does not respond.
const Patience = 5 * time.Second

// ErrHangs reports that the disk took longer than Patience. The content may still be written later.
var ErrHangs = fmt.Errorf("the disk did not respond within %v", Patience)

// retryInterval is the time between attempts to replace a file after an error.
const retryInterval = time.Second

// Writer updates a file in the background. After an error it tries again, until it succeeds or is
// closed. Its exported fields must be set before the first Update. Its methods may be called
// concurrently.
type Writer struct {
	Path string
	// Content returns the current content for the file.
	Content func() []byte
	// Failed, unless nil, is called with each error.
	Failed func(error)
	// Repaired, unless nil, is called when a replacement succeeds after an error. The next one
	// waits for it.
	Repaired func()

	mu     sync.Mutex
	last   *Write      // nil: there was none
	retry  *time.Timer // nil unless the last replacement that has ended has failed
	closed bool
}

// Write is one replacement of a file.
type Write struct {
	begun bool          // guarded by Writer.mu
	done  chan struct{} // closed at the end
	err   error         // valid from then on
}

// Update starts to replace the file by what Content returns, and does not wait for the end. Calls
// during an earlier replacement share the next one.
func (w *Writer) Update() *Write {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.update()
}

// update is like Update. The caller holds w.mu.
func (w *Writer) update() *Write {
	earlier := w.last
	if earlier != nil && !earlier.begun {
		return earlier
	}
	w.last = &Write{done: make(chan struct{})}
	go w.run(w.last, earlier)
	return w.last
}

// run performs x after the earlier replacement has ended.
func (w *Writer) run(x, earlier *Write) {
	defer close(x.done)
	if earlier != nil {
		<-earlier.done
	}
	w.mu.Lock()
	x.begun = true
	w.mu.Unlock()
	x.err = Replace(w.Path, w.Content())
	switch hadFailed := w.planRetry(x.err); {
	case x.err != nil:
		w.fail(x.err)
	case hadFailed && w.Repaired != nil:
		w.Repaired()
	}
}

// planRetry schedules another attempt unless err is nil. It reports whether the replacement before
// this one had failed.
func (w *Writer) planRetry(err error) (hadFailed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	hadFailed = w.retry != nil
	if hadFailed {
		w.retry.Stop()
		w.retry = nil
	}
	if err != nil {
		w.retry = time.AfterFunc(retryInterval, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			if !w.closed {
				w.update()
			}
		})
	}
	return hadFailed
}

// Close makes a last attempt if the file is out of date, and then is like Flush.
func (w *Writer) Close() {
	w.mu.Lock()
	if w.retry != nil && !w.closed {
		w.update()
	}
	w.closed = true
	w.mu.Unlock()
	w.Flush()
}

func (w *Writer) fail(err error) {
	if w.Failed != nil {
		w.Failed(err)
	}
}

// Flush waits until all replacements have ended. If the disk hangs, Failed gets ErrHangs.
func (w *Writer) Flush() {
	w.mu.Lock()
	last := w.last
	w.mu.Unlock()
	if last != nil && last.Wait() == ErrHangs {
		w.fail(ErrHangs)
	}
}

// Done returns a channel that is closed when the replacement has ended. Err is valid from then on.
func (x *Write) Done() <-chan struct{} { return x.done }

// Err returns the error of the replacement, or nil.
func (x *Write) Err() error { return x.err }

// Wait waits for the end of the replacement. It returns its error, or ErrHangs after Patience.
func (x *Write) Wait() error {
	select {
	case <-x.done:
		return x.err
	case <-time.After(Patience):
		return ErrHangs
	}
}
