package values

import "sync"

// rounds lets the callers that arrive during a round share the next one. Sixty concurrent writes
// would otherwise use up the streams, or each wait for the same silent member.
type rounds[T any] struct {
	mu         sync.Mutex
	last, next *round[T]
}

type round[T any] struct {
	done   chan struct{}
	result T
}

// join returns a round that begins later. It runs the f of its first caller.
func (rs *rounds[T]) join(f func() T) *round[T] {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.next == nil {
		r, earlier := &round[T]{done: make(chan struct{})}, rs.last
		rs.last, rs.next = r, r
		go func() {
			defer close(r.done)
			if earlier != nil {
				<-earlier.done
			}
			rs.mu.Lock()
			rs.next = nil
			rs.mu.Unlock()
			r.result = f()
		}()
	}
	return rs.next
}
