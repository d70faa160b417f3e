package handler

import (
	"context"
	"slices"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
)

// AwaitUserEvents returns when the scripts of the queued user events have run, when ctx ends, or
// after Close or Detach. Call it after a leave, because nothing delivers these events again. It
// does not wait for a script that is already running, which may be waiting for the agent's exit.
func (h *Handlers) AwaitUserEvents(ctx context.Context) {
	since := time.Now()
	h.forwarder.flush() // the last step of a leave delivers the coalesced events
	n, changed := h.backlog(since)
	if n > 0 {
		h.log.Printf(journal.Info, component, "Running scripts for queued user events before exiting: %d", n)
	}
	for ; n > 0; n, changed = h.backlog(since) {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// backlog returns the number of jobs for user events that wait, or that have been running since the
// given time or later. changed is closed when that number may have changed.
func (h *Handlers) backlog(since time.Time) (n int, changed <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return 0, nil
	}
	for _, q := range slices.Concat(h.removedQueues, h.queues) {
		for _, j := range slices.Concat(q.begun, q.waiting) {
			isEarlier := !j.begun.IsZero() && j.begun.Before(since)
			if j.arrival != nil && j.event.Type == eventbus.User && !isEarlier {
				n++
			}
		}
	}
	if h.changed == nil {
		h.changed = make(chan struct{})
	}
	return n, h.changed
}

// noteChange makes AwaitUserEvents examine the queues again. The caller holds h.mu.
func (h *Handlers) noteChange() {
	if h.changed != nil {
		close(h.changed)
		h.changed = nil
	}
}
