// Package snapfile keeps the snapshot file of an agent. It writes the records of package snapshot
// in the background, compacts the file, and recovers from crashes, power cuts and full disks.
package snapfile

import (
	"context"
	"sync"
	"time"

	"serf/membership/snapshot"
)

const (
	// flushInterval is the maximum time until a record is written.
	flushInterval = 500 * time.Millisecond
	// flushBytes is the length of pending lines that are written without waiting for flushInterval.
	flushBytes = 64 << 10
	// pendingBytesMax is the maximum length of lines in memory while the disk is hung or full. When
	// it is exceeded they are dropped, and the next write replaces the file.
	pendingBytesMax = 256 << 10
	// retryIntervalMax is the maximum time between attempts to write to a failing disk.
	retryIntervalMax = 5 * time.Second
	// repairInterval is the time between attempts to replace a file that cannot be written or
	// compacted, and between log lines about it.
	repairInterval = 30 * time.Second
)

// File is an open snapshot file with a goroutine that writes it. Only Close waits for the disk.
//
// Invariant: unless dropped is true, the file followed by the lines of unwritten and pending
// replays to state.
type File struct {
	path            string
	self            Self
	disk            disk
	compactBytesMin int64
	formerName      string // see Origin
	isClone         bool

	mu      sync.Mutex
	state   *snapshot.State
	pending []byte // lines that the writer has not taken yet
	dropped bool   // pending lines were dropped
	urgent  bool   // a leave must be synced to the disk
	closed  bool

	writeErr      error     // of the last write
	foundReplaced time.Time // copy of writer.replacedAt

	wake    chan struct{} // holds a token if the writer must check for work
	closing chan struct{}
	once    sync.Once
	done    chan struct{}
	err     error // of the last write; valid when done is closed

	writer
}

// Origin returns the former name of a member that Open has found to be renamed, and whether Open
// has ignored the file of another member.
func (f *File) Origin() (formerName string, isClone bool) { return f.formerName, f.isClone }

// Trouble returns when another process was last found to have changed the file, and the error of
// the last write.
func (f *File) Trouble() (replacedAt time.Time, writeErr error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.foundReplaced, f.writeErr
}

// Append records changes. It does not wait for the disk. After Close it does nothing.
func (f *File) Append(records ...snapshot.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return
	}
	before := len(f.pending)
	for _, r := range records {
		f.pending = f.state.AppendRecord(f.pending, r)
		f.urgent = f.urgent || r.Kind == snapshot.RecordLeave
	}
	after := len(f.pending)
	if after > pendingBytesMax {
		f.pending, f.dropped = f.pending[:0], true
	}
	isFirst, reachesFlush := before == 0 && after > 0, before < flushBytes && after >= flushBytes
	if f.urgent || isFirst || reachesFlush {
		f.wakeWriter()
	}
}

// Close writes and syncs all records and stops the writer. If ctx ends first, this continues in the
// background.
func (f *File) Close(ctx context.Context) error {
	f.once.Do(func() {
		f.mu.Lock()
		f.closed = true
		f.mu.Unlock()
		close(f.closing)
	})
	select {
	case <-f.done:
		return f.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *File) wakeWriter() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// run writes until Close. The timer runs only while there is something to write.
func (f *File) run() {
	defer close(f.done)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	timer.Stop()
	for {
		select {
		case <-f.wake:
		case <-timer.C:
		case <-f.closing:
			f.err = f.writeFinal()
			return
		}
		at, work := f.nextWrite()
		if now := time.Now(); work && !at.After(now) {
			_ = f.write(now) // logs its errors, and nextWrite returns the time of the next attempt
			at, work = f.nextWrite()
		}
		timer.Stop()
		if work {
			timer.Reset(time.Until(at))
		}
	}
}

// nextWrite returns the time of the next write. work is false if there is nothing to write.
func (f *File) nextWrite() (at time.Time, work bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	work = len(f.pending) > 0 || f.dropped || f.urgent || len(f.unwritten) > 0 || f.needsRewrite
	switch {
	case f.backoff > 0:
		return f.tried.Add(f.backoff), work
	case f.urgent || len(f.pending) >= flushBytes:
		return f.tried, work
	}
	return f.tried.Add(flushInterval), work
}
