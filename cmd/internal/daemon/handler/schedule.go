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
//
// Jobs normally run one at a time, in the order of their events, as with HashiCorp Serf. Three
// timers make exceptions:
//
//   - job.overdueTimer: other handlers wait for a running job only for Options.Wait. Its queue is
//     then overdue, and runs independently of the others until one of its jobs is quick again.
//   - earlyStart.timer: the jobs of a query begin out of turn, so that the response is in time.
//   - the timeout in awaitEarlier, which delays only the results of a job, and changes no state.

// dispatch starts all jobs that may run now. If no job is running, it starts at least one.
func (h *Handlers) dispatch() {
	if h.ctx.Err() != nil {
		h.dropWaiting()
	}
	for j := h.next(); j != nil; j = h.next() {
		if j.isUnclaimed() {
			// A reload has removed its handler, and no new one matches the event.
			h.dropUnclaimed(j.queue)
			continue
		}
		j.queue.lastBegun = j.number
		h.begin(j)
	}
	isIdle := func(q *queue) bool { return len(q.waiting) == 0 && q.running == 0 }
	h.removedQueues = slices.DeleteFunc(h.removedQueues, isIdle)
	h.noteChange()
	if invariants {
		h.checkInvariants()
	}
}

// next returns the job that has to begin now, or nil.
func (h *Handlers) next() *job {
	var first *job
	for _, queues := range [][]*queue{h.removedQueues, h.queues} {
		for _, q := range queues {
			if !h.mayBeginNext(q) {
				continue
			}
			j := q.waiting[0]
			if first == nil || j.precedes(first) {
				first = j
			}
		}
	}
	return first
}

// mayBeginNext reports whether q has a waiting job that nothing keeps from beginning.
func (h *Handlers) mayBeginNext(q *queue) bool {
	if len(q.waiting) == 0 || h.isExcluded(q) {
		return false
	}
	o := h.current()
	running, _ := q.load()
	if running >= max(1, o.Concurrency) {
		return false
	}
	// No handler waits for an overdue one, so that one does not wait for them either.
	takesTurns := o.wait() > 0 && !q.overdue
	return !takesTurns || h.awaitedJobs == 0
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
		// A job that still waits, or that probably hangs, would only delay the results of j.
		hasBegun := !b.begun.IsZero()
		if hasBegun && !b.queue.overdue {
			j.earlier = append(j.earlier, b.done)
		}
	}
	wait := h.current().wait()
	takesTurns := wait > 0 && !q.overdue
	if takesTurns {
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
	// A script that hung may hang again, so the others wait for it only after a quick run.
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
	deadline := jobs[0].event.Deadline
	if time.Until(deadline) <= 0 {
		return // the response would be too late, so the jobs keep their turn
	}
	timeForResponse := deadline.Sub(jobs[0].queued)
	halfTime := deadline.Add(-timeForResponse / 2)
	early := &earlyStart{waiting: len(jobs)}
	early.timer = time.AfterFunc(time.Until(halfTime), func() { h.startEarly(jobs) })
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
		// Since the timer was set, j may have begun, or a reload or a full queue may have removed it.
		stillWaits := slices.Contains(q.waiting, j) && !j.isUnclaimed()
		_, queries := q.load()
		isHandlerFree := queries == 0 && !h.isExcluded(q)
		if stillWaits && isHandlerFree {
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

// checkInvariants panics unless the counters and timers of the schedule are as the comments of their
// fields say.
func (h *Handlers) checkInvariants() {
	require := func(holds bool, what string) {
		if !holds {
			panic("handler: " + what)
		}
	}
	running := 0
	for _, q := range slices.Concat(h.removedQueues, h.queues) {
		running += q.running
		require(0 <= q.runningQueries && q.runningQueries <= q.running, "wrong number of queries")
		if len(q.waiting) == 0 {
			continue
		}
		first := q.waiting[0]
		require(first.overdueTimer == nil, "handlers wait for a job that has not begun")
		require(first.earlyStart == nil || first.earlyStart.waiting > 0, "an early start has lost a job")
	}
	require(0 <= h.awaitedJobs && h.awaitedJobs <= running, "handlers wait for a job that has ended")
	require(0 <= h.valueRuns && h.valueRuns <= valueRunsMax, "wrong number of value handlers")
}
