package journal

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// ErrClosed is returned by a closed Reader.
var ErrClosed = errors.New("journal: closed")

// Reader returns the buffered lines, then new ones. A slow reader delays nothing else: lines that
// do not fit are dropped and counted.
type Reader struct {
	journal *Journal
	level   Level

	mu     sync.Mutex
	ring   []entry // the unread entries start at head
	head   int
	len    int
	lost   uint64 // since the newest entry
	newest Line   // the last of the lost lines
	closed bool
	ready  chan struct{} // holds one token when the reader may find something new
	over   chan struct{} // closed by Close
}

// entry is an unread line, with the number of lines dropped before it.
type entry struct {
	line Line
	lost uint64
}

// Subscribe returns a Reader for lines at or above level, whether or not the journal is held. Up to
// capacity new lines, at least one, are buffered; further ones are dropped, except the last line
// of the journal. The caller must close the Reader.
func (j *Journal) Subscribe(level Level, capacity int) *Reader {
	r := &Reader{
		journal: j, level: level,
		ready: make(chan struct{}, 1), over: make(chan struct{}),
	}
	if j == nil {
		return r
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	tail := j.tailInOrder()
	r.ring = make([]entry, len(tail)+max(1, capacity))
	for _, l := range tail {
		r.put(l)
	}
	j.readers = append(j.readers, r)
	return r
}

// Next waits for a line. lost is the number of lines dropped before it. It returns ErrClosed after
// Close, or the error of ctx. One goroutine at a time may call it.
func (r *Reader) Next(ctx context.Context) (l Line, lost uint64, err error) {
	for {
		if l, lost, ok := r.take(); ok {
			return l, lost, nil
		}
		select {
		case <-r.ready:
		case <-r.over:
			return Line{}, 0, ErrClosed
		case <-ctx.Done():
			return Line{}, 0, ctx.Err()
		}
	}
}

// put adds l to the buffer or drops it. It does not block.
func (r *Reader) put(l Line) {
	if l.Level < r.level {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.len == len(r.ring) {
		r.lost++
		r.newest = l
		return
	}
	r.ring[(r.head+r.len)%len(r.ring)] = entry{line: l, lost: r.lost}
	r.len++
	r.lost, r.newest = 0, Line{}
	select {
	case r.ready <- struct{}{}:
	default:
	}
}

// take removes and returns the oldest line, or false if there is none.
func (r *Reader) take() (l Line, lost uint64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || (r.len == 0 && r.lost == 0) {
		return Line{}, 0, false
	}
	if r.len == 0 {
		// Only a line can report a loss, and after a burst the next one may be days away.
		l, lost = r.newest, r.lost-1
		r.lost, r.newest = 0, Line{}
		return l, lost, true
	}
	e := r.ring[r.head]
	r.ring[r.head] = entry{}
	r.head = (r.head + 1) % len(r.ring)
	r.len--
	return e.line, e.lost, true
}

// Lost returns how many lines were dropped after the newest buffered one.
func (r *Reader) Lost() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost
}

// Close ends the subscription. A waiting Next returns.
func (r *Reader) Close() {
	r.mu.Lock()
	if !r.closed {
		r.closed = true
		close(r.over)
	}
	r.mu.Unlock()
	j := r.journal
	if j == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.readers = slices.DeleteFunc(j.readers, func(other *Reader) bool { return other == r })
}
