package render

import (
	"io"
	"sync"
	"time"
)

// If nothing is reading its log, "serf render" buffers 4 MiB and drops any further lines.

const (
	// logBytesMax is enough for the reasons of 5,000 servers in several services.
	logBytesMax = 4 << 20
	// flushTimeout is how long the exit waits for the reader of the log.
	flushTimeout = 2 * time.Second
)

// logQueue passes log lines to a writer that may block. A list must follow the cluster even if
// its log is not read. It is safe for concurrent use.
type logQueue struct {
	wake chan struct{} // holds a value while there may be lines
	done chan struct{}

	mu       sync.Mutex
	lines    []string
	bytes    int // of lines, and of those that are being written
	dropped  int // lines after the last one in lines
	isClosed bool
}

func newLogQueue(w io.Writer) *logQueue {
	q := &logQueue{wake: make(chan struct{}, 1), done: make(chan struct{})}
	go q.serve(w)
	return q
}

// Write queues one line, or drops it if the queue is full. It never blocks.
func (q *logQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.dropped > 0 || q.bytes+len(line) > logBytesMax {
		q.dropped++
	} else {
		q.lines, q.bytes = append(q.lines, string(line)), q.bytes+len(line)
	}
	notify(q.wake)
	return len(line), nil
}

func (q *logQueue) serve(w io.Writer) {
	defer close(q.done)
	for range q.wake {
		q.mu.Lock()
		lines, bytes, dropped, isClosed := q.lines, q.bytes, q.dropped, q.isClosed
		q.lines, q.dropped = nil, 0
		q.mu.Unlock()
		for _, line := range lines {
			_, _ = io.WriteString(w, line) // the list does not need a reader
		}
		q.mu.Lock()
		q.bytes -= bytes
		q.mu.Unlock()
		if dropped > 0 {
			logf(w, levelWarn, "dropped %d lines because the log was not being read", dropped)
		}
		if isClosed {
			return
		}
	}
}

// close waits up to flushTimeout until the lines have been written.
func (q *logQueue) close() {
	q.mu.Lock()
	q.isClosed = true
	q.mu.Unlock()
	notify(q.wake)
	select {
	case <-q.done:
	case <-time.After(flushTimeout):
	}
}
