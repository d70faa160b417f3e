package handler

import (
	"context"
	"slices"
	"time"
)

// Status is the state of one handler. Its counters start again when a reload changes the handler.
type Status struct {
	Filters string // such as "member-join,user:deploy"
	Script  string // may contain secrets

	Runs, Failed uint64 // finished runs, and the failed ones among them
	// FailedInRow is the number of failed runs since the last one that succeeded.
	FailedInRow uint64
	// LastError is why the latest failed run failed, such as "exit status 1", and LastFailure is
	// when. LastError contains neither the script nor its output.
	LastError   string
	LastFailure time.Time

	// RunningSince is the start of the oldest run in progress, or zero. After a reload, that can be
	// a run of the handler's previous form, for which its events wait.
	RunningSince time.Time
	Queued       int    // events that wait
	Dropped      uint64 // events that were dropped because the queue was full
	// WaitingSince is when the oldest event that waits has arrived, or zero.
	WaitingSince time.Time
	// ForRun reports that "serf run" has started the run of RunningSince.
	ForRun bool
	// Stuck reports that a script should have ended, but has processes that cannot be killed.
	Stuck bool
}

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
		s.LastError = "killed because the agent is shutting down"
	}
}
