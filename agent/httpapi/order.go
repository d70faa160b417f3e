package httpapi

import (
	"context"
	"sync"

	"serf/agent/internal/control"
)

// eventOrder keeps the order in which events arrive. If the event loop stalls briefly, all requests
// pass the check for a hung agent together, and an older event could replace a newer one.
type eventOrder struct {
	mu   sync.Mutex
	last chan struct{} // closed when the latest request has ended; nil before the first
}

// join returns a channel that is closed when the previous request has ended, or nil for the first
// request. The caller must call leave when its own request ends.
func (o *eventOrder) join() (previous <-chan struct{}, leave func()) {
	ended := make(chan struct{})
	o.mu.Lock()
	defer o.mu.Unlock()
	previous, o.last = o.last, ended
	return previous, func() { close(ended) }
}

// admitChange fails early instead of letting a change wait for a hung agent. For an event, it also
// waits for the earlier events. In any case, the caller must call done after the change.
func (s *Server) admitChange(ctx context.Context, op control.Operation) (done func(), err error) {
	if op != control.SendEvent {
		return func() {}, s.responds(ctx)
	}
	previous, done := s.eventOrder.join()
	if err = s.responds(ctx); err == nil && previous != nil {
		<-previous
	}
	return done, err
}
