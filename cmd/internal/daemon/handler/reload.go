package handler

import (
	"cmp"
	"maps"
	"slices"

	"serf/agent/journal"
)

// This file gives waiting events to the handlers of a new configuration. Suppose that an operator
// adds a time limit to a hung script, reloads, and kills the script. The next event must not start
// the old command, which would hang again.
//
// Handlers have no names, so nothing says which new handler does the work of which old one. An
// event therefore runs either the removed handlers or the added ones, and never some of each:
//
//   - The events that wait for a removed handler go to the new handlers that match them, and these
//     first wait for the old script that still runs.
//   - But if a removed handler has begun an event, the old commands finish that event and the
//     earlier ones.
//
// A changed handler counts as one removed and one added handler. Callers hold Handlers.mu.
//
// The old commands finish the events that a removed handler has begun. This normally affects just
// one event. If the handler was ahead of another, for example after handler_wait expired, it can
// affect many, and new events can overtake them. For this reason, while a script is hung, change
// only its handler.

// handOver applies both rules to all waiting events. removed are the queues that this reload has
// removed.
func (h *Handlers) handOver(removed []*queue) {
	for _, jobs := range h.keepBegunEvents(removed) {
		h.offer(jobs[0].arrival, jobs)
	}
	// offer has only marked the jobs, so that each queue is searched once.
	for _, q := range h.removedQueues {
		q.removeAll(func(j *job) bool { return j.isHandedOver })
	}
	for _, q := range h.queues {
		// A handler that an earlier reload has added may already have later events.
		slices.SortStableFunc(q.waiting, func(a, b *job) int { return cmp.Compare(a.number, b.number) })
	}
}

// keepBegunEvents marks the events that the old commands finish. For each other event, oldest
// first, it returns the jobs that wait in removed queues, if there are any.
//
// If several reloads replace the handlers of an event while its script is running, both the old and
// the new version of a handler can run for that event. A single reload avoids that.
func (h *Handlers) keepBegunEvents(removed []*queue) (others [][]*job) {
	events := make(map[uint64][]*job)
	for _, q := range slices.Concat(h.removedQueues, h.queues) {
		for _, j := range q.waiting {
			events[j.number] = append(events[j.number], j)
		}
	}
	// The loop begins with the latest event. Once a removed handler keeps an event, it must keep
	// its earlier ones too, and keepsLater records that.
	keepsLater := make(map[*queue]bool)
	for _, number := range slices.Backward(slices.Sorted(maps.Keys(events))) {
		a := events[number][0].arrival
		jobs := slices.DeleteFunc(events[number], func(j *job) bool { return !j.queue.isRemoved })
		// A removed handler has begun the event if fewer of its jobs wait than it has got.
		hasBegun := slices.ContainsFunc(removed, func(q *queue) bool {
			return slices.Contains(a.offeredTo, q) && countJobs(jobs, q) < q.handler.matches(a.event)
		})
		isEarlier := slices.ContainsFunc(jobs, func(j *job) bool { return keepsLater[j.queue] })
		a.keepsHandlers = a.keepsHandlers || hasBegun || isEarlier
		for _, j := range jobs {
			keepsLater[j.queue] = a.keepsHandlers
		}
		if len(jobs) > 0 && !a.keepsHandlers {
			others = append(others, jobs)
		}
	}
	slices.Reverse(others)
	return others
}

func countJobs(jobs []*job, q *queue) (n int) {
	for _, j := range jobs {
		if j.queue == q {
			n++
		}
	}
	return n
}

// offer replaces jobs, which wait for a in removed queues, with jobs of the handlers that are new
// to a. If none matches, they stay until their turn, because the next reload may add one.
func (h *Handlers) offer(a *arrival, jobs []*job) {
	heirs := slices.DeleteFunc(slices.Clone(h.queues), func(q *queue) bool {
		// A member-failed that runs after a later member-join would remove a host that is back.
		isOvertaken := a.number <= q.lastBegun
		return q.handler.matches(a.event) == 0 || slices.Contains(a.offeredTo, q) || isOvertaken
	})
	if len(heirs) == 0 {
		return
	}
	a.offeredTo = h.queues
	h.scheduleEarlyStart(h.enqueueAll(heirs, a))
	for _, j := range jobs {
		j.isHandedOver = true
		j.earlyStart.jobLeft()
		for _, heir := range heirs {
			h.waitFor(heir, j.queue)
		}
	}
}

// waitFor makes q wait for the running scripts of old, and for those for which old was waiting. The
// next event must not overtake the one whose script was running at the reload.
func (h *Handlers) waitFor(q, old *queue) {
	for _, r := range append(slices.Clip(old.predecessors), old) {
		hasScripts := r.running > 0 || (len(r.waiting) > 0 && r.waiting[0].keepsHandlers)
		if hasScripts && !slices.Contains(q.predecessors, r) {
			q.predecessors = append(q.predecessors, r)
			h.log.Printf(journal.Info, component, "Script '%s' will take over the events queued for '%s' once that script finishes",
				q.handler.Script, r.handler.Script)
		}
	}
}

// isUnclaimed reports whether j waits for a removed handler that must not run for it.
func (j *job) isUnclaimed() bool { return j.queue.isRemoved && !j.keepsHandlers }

// dropUnclaimed drops the jobs of the removed queue q that no new handler has taken.
func (h *Handlers) dropUnclaimed(q *queue) {
	n := len(q.waiting)
	q.removeAll((*job).isUnclaimed)
	n -= len(q.waiting)
	h.counters.dropped.Add(uint64(n))
	h.log.Printf(journal.Warn, component, "Script '%s' was not run for %d more events: the handlers have changed",
		q.handler.Script, n)
}
