package handler

import (
	"context"
	"slices"
	"time"

	"serf/agent/internal/handlerstatus"
)

// Status is the state of one handler. Its counters start again when a reload changes the handler.
// For its fields, see [serf/agent/internal/handlerstatus.Status].
type Status = handlerstatus.Status

// Status returns the state of each handler, in the order of the configuration. Then follow the
// handlers that a reload has removed, as long as events wait for them.
func (h *Handlers) Status() []Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	// After a reload with a mistyped filter, a hung script would otherwise go unnoticed.
	removed := slices.DeleteFunc(slices.Clone(h.removedQueues), func(q *queue) bool { return len(q.waiting) == 0 })
	list := make([]Status, len(h.queues)+len(removed))
	for i, q := range slices.Concat(h.queues, removed) {
		s := q.results
		s.Filters, s.Script, s.Queued, s.Dropped = q.handler.filters(), q.handler.Script, len(q.waiting), q.dropped
		var begun []*job
		for _, old := range q.predecessors {
			begun = append(begun, old.begun...)
		}
		if begun = append(begun, q.begun...); len(begun) > 0 {
			s.RunningSince, s.ForRun = begun[0].begun, begun[0].forRun
			s.Stuck = slices.ContainsFunc(begun, func(j *job) bool { return j.stuck.Load() })
		}
		if len(q.waiting) > 0 {
			s.WaitingSince = q.waiting[0].queued
		}
		list[i] = s
	}
	return list
}

// noteResult adds a finished run to the status of its handler.
func (h *Handlers) noteResult(j *job, out runResult) {
	h.mu.Lock()
	defer h.mu.Unlock()
	q := j.queue
	q.begun = slices.DeleteFunc(q.begun, func(other *job) bool { return other == j })
	s := &q.results
	s.Runs++
	if out.err == nil {
		s.FailedInRow = 0
		return
	}
	s.Failed++
	s.FailedInRow++
	s.LastError, s.LastFailure = out.err.Error(), time.Now()
	switch out.cause {
	case errTimeout:
		s.LastError = "killed by the handler timeout"
	case context.Canceled:
		s.LastError = "killed because the agent exits"
	}
}
