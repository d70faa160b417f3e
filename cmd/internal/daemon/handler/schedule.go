package handler

import (
	"context"
	"slices"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
)

// This file decides when each job begins. Callers hold Handlers.mu, except where a function locks
// it itself.

// dispatch starts all jobs that may run now. If no job is running, it starts at least one.
func (h *Handlers) dispatch() {
	if h.ctx.Err() != nil {
		h.dropWaiting()
	}
	for j := h.next(); j != nil; j = h.next() {
		if j.isUnclaimed() {
			h.dropUnclaimed(j.queue)
			continue
		}
		j.queue.lastBegun = j.number
		h.begin(j)
	}
	h.removedQueues = slices.DeleteFunc(h.removedQueues, func(q *queue) bool { return len(q.waiting)+q.running == 0 })
	h.noteChange()
}

// next returns the job that has to begin now, or nil.
func (h *Handlers) next() *job {
	o := h.current()
	var first *job
	for _, queues := range [][]*queue{h.removedQueues, h.queues} {
		for _, q := range queues {
			running, _ := q.load()
			if len(q.waiting) == 0 || h.isExcluded(q) || running >= max(1, o.Concurrency) {
				continue
			}
			if o.wait() > 0 && h.awaitedJobs > 0 && !q.overdue {
				continue
			}
			if j := q.waiting[0]; first == nil || j.precedes(first) {
				first = j
			}
		}
	}
	return first
}

// precedes reports whether j runs before other, regardless of the current order of the handlers.
func (j *job) precedes(other *job) bool {
	if j.arrival == other.arrival && j.keepsHandlers {
		// If a reload changes "install" and "restart", an unchanged "migrate" stays between them.
		return slices.Index(j.offeredTo, j.queue) < slices.Index(j.offeredTo, other.queue)
	}
	return j.number < other.number
}

// begin runs j.
func (h *Handlers) begin(j *job) {
	q := j.queue
	q.remove(j)
	q.running++
	if j.event.Type == eventbus.Query {
		q.runningQueries++
	}
	j.begun = time.Now()
	q.begun = append(q.begun, j)
	for b := j.before; b != nil; b = b.before {
		if !b.begun.IsZero() && !b.queue.overdue {
			j.earlier = append(j.earlier, b.done)
		}
	}
	if wait := h.current().wait(); wait > 0 && !q.overdue {
		h.awaitedJobs++
		j.overdueTimer = time.AfterFunc(wait, func() { h.onOverdue(j, wait) })
	}
	ctx, stop := context.WithCancelCause(h.ctx)
	j.stop = stop
	h.runs.Go(func() {
		defer stop(nil)
		h.handle(ctx, q.handler.Script, j)
		h.end(j)
	})
}

// end is called when j has run.
func (h *Handlers) end(j *job) {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(j.done)
	q := j.queue
	q.running--
	if j.event.Type == eventbus.Query {
		q.runningQueries--
	}
	wait := h.current().wait()
	q.overdue = wait > 0 && time.Since(j.begun) >= wait
	h.release(j)
	h.dispatch()
}

// release lets other handlers run even if j has not ended. It reports whether they were waiting for
// j.
func (h *Handlers) release(j *job) bool {
	if j.overdueTimer == nil {
		return false
	}
	j.overdueTimer.Stop()
	j.overdueTimer = nil
	h.awaitedJobs--
	return true
}

// onOverdue lets other handlers run after they have waited for j for the maximum time.
func (h *Handlers) onOverdue(j *job, wait time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	wasAwaited := h.release(j)
	if !wasAwaited {
		return // it has just ended
	}
	j.queue.overdue = true
	h.log.Printf(journal.Warn, component, "Script '%s' still running after %v, no longer waiting for it", j.queue.handler.Script, wait)
	h.dispatch()
}

// scheduleEarlyStart starts the waiting jobs of a query when half of the time for a response has
// passed, so that the other half remains for the script. It does nothing for other events.
func (h *Handlers) scheduleEarlyStart(jobs []*job) {
	jobs = slices.DeleteFunc(jobs, func(j *job) bool { return !j.begun.IsZero() })
	if len(jobs) == 0 || jobs[0].event.Type != eventbus.Query {
		return
	}
	queued, deadline := jobs[0].queued, jobs[0].event.Deadline
	if time.Until(deadline) <= 0 {
		return
	}
	early := &earlyStart{waiting: len(jobs)}
	early.timer = time.AfterFunc(time.Until(deadline)-deadline.Sub(queued)/2, func() { h.startEarly(jobs) })
	for _, j := range jobs {
		j.earlyStart = early
	}
}

// startEarly starts the jobs that still wait, even if other handlers are running. A handler does
// not run for two queries at the same time: the second job stays in the queue.
func (h *Handlers) startEarly(jobs []*job) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, j := range jobs {
		q := j.queue
		_, queries := q.load()
		if !j.isUnclaimed() && slices.Contains(q.waiting, j) && queries == 0 && !h.isExcluded(q) {
			h.begin(j)
		}
	}
}

// dropWaiting drops all waiting jobs.
func (h *Handlers) dropWaiting() {
	for _, q := range slices.Concat(h.removedQueues, h.queues) {
		n := len(q.waiting)
		if n == 0 {
			continue
		}
		for len(q.waiting) > 0 {
			q.remove(q.waiting[0])
		}
		h.onNotRun(q.handler.Script, n)
	}
}

// earlierTimeout is the maximum time for which the log lines of a run wait for those of earlier
// handlers.
const earlierTimeout = 200 * time.Millisecond

// awaitEarlier waits until the earlier handlers have ended for the event of j, if they run at the
// same time. The order of log lines and the response to a query then depend on the configuration,
// not on the speed of scripts. For a query, the wait ends after half of the remaining time,
// otherwise after earlierTimeout.
func (h *Handlers) awaitEarlier(j *job) {
	limit := earlierTimeout
	if j.event.Type == eventbus.Query {
		limit = time.Until(j.event.Deadline) / 2
	}
	timeout := time.After(limit)
	for _, done := range j.earlier {
		select {
		case <-done:
		case <-timeout:
			return
		case <-h.ctx.Done():
			return
		}
	}
}
