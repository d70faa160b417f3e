package rpc

import (
	"context"
	"sync"
)

const (
	// recordsMax limits the unread records of a stream or monitor. After an outage, an agent sends
	// up to 1,100 events of the largest size faster than "serf watch" prints them.
	recordsMax = 2048
	// answersMax limits the unread records of a query: two from each member of a large cluster.
	answersMax = 1 << 16
)

// records is a queue of encoded records of one subscription. One goroutine may read while another
// adds records.
type records struct {
	seq  uint64
	max  int
	last func(body []byte) bool // reports whether a record is the last one; nil: there is none

	mu      sync.Mutex
	queue   []record
	lost    uint64 // since the newest in queue
	newest  []byte // the last of the lost records
	ignored bool   // the caller has stopped reading
	ready   chan struct{}
}

// record is an unread record.
type record struct {
	body []byte
	lost uint64
}

func newRecords(max int, last func([]byte) bool) *records {
	return &records{max: max, last: last, ready: make(chan struct{}, 1)}
}

// put adds a record and reports whether it is the last one. If the queue is full, it drops and
// counts the record, except the last one.
func (r *records) put(body []byte) (last bool) {
	last = r.last != nil && r.last(body)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.ignored:
		// The caller has stopped reading, so the record is neither queued nor counted.
	case len(r.queue) >= r.max && !last:
		r.lost++
		r.newest = body
		return false
	default:
		r.queue = append(r.queue, record{body, r.lost})
		r.lost, r.newest = 0, nil
	}
	select {
	case r.ready <- struct{}{}:
	default:
	}
	return last
}

// ignore discards all unread and future records.
func (r *records) ignore() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ignored, r.queue, r.newest = true, nil, nil
	select {
	case r.ready <- struct{}{}:
	default:
	}
}

// next waits for a record until ctx ends, done is closed, or the records are ignored.
func (r *records) next(ctx context.Context, done <-chan struct{}) (record, error) {
	for over := false; ; {
		if rec, ok, err := r.take(); ok || err != nil {
			return rec, err
		}
		if over {
			return record{}, ErrClosed
		}
		select {
		case <-r.ready:
		case <-done:
			over = true // records that have arrived are still returned
		case <-ctx.Done():
			return record{}, context.Cause(ctx)
		}
	}
}

func (r *records) take() (rec record, ok bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.ignored:
		return record{}, false, ErrClosed
	case len(r.queue) == 0 && r.lost > 0:
		// Only a record can report a loss, and after a burst the next one may be days away.
		rec = record{r.newest, r.lost - 1}
		r.lost, r.newest = 0, nil
		return rec, true, nil
	case len(r.queue) == 0:
		return record{}, false, nil
	}
	rec = r.queue[0]
	r.queue[0] = record{}
	r.queue = r.queue[1:]
	return rec, true, nil
}
