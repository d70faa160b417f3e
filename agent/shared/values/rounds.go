package values

import (
	"context"
	"sync"
	"time"
)

// rounds lets the callers that arrive during a round share the next one. Sixty concurrent writes
// would otherwise use up the streams, or each wait for the same silent member.
type rounds struct {
	mu   sync.Mutex
	last *round // the latest round, in any state; nil before the first
	next *round // last while that has not begun, otherwise nil
}

type round struct {
	done   chan struct{}
	result error // valid once done is closed
}

// join returns a round that begins later. It runs the f of its first caller.
func (rs *rounds) join(f func() error) *round {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.next == nil {
		rs.next = &round{done: make(chan struct{})}
		go rs.run(rs.next, rs.last, f)
		rs.last = rs.next
	}
	return rs.next
}

func (rs *rounds) run(r, earlier *round, f func() error) {
	defer close(r.done)
	if earlier != nil {
		<-earlier.done
	}
	rs.mu.Lock()
	rs.next = nil
	rs.mu.Unlock()
	r.result = f()
}

// latch is a condition that stays true once it is set. Its context ends then.
type latch struct {
	context.Context
	set context.CancelFunc
}

func newLatch() latch {
	ctx, cancel := context.WithCancel(context.Background())
	return latch{ctx, cancel}
}

func (l latch) isSet() bool { return l.Err() != nil }

// await waits until l is set, ctx ends or the timeout has passed.
func (l latch) await(ctx context.Context, timeout time.Duration) {
	select {
	case <-l.Done():
	case <-ctx.Done():
	case <-time.After(timeout):
	}
}
