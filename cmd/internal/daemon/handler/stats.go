package handler

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// EachErrorCounter calls yield for each counter of failures, with its name in "serf info".
func (h *Handlers) EachErrorCounter(yield func(name string, n uint64)) {
	yield("handler_answers_failed", h.counters.responsesFailed.Load())
	yield("handler_events_dropped", h.counters.dropped.Load())
	yield("handler_runs_cut_off", h.counters.killedAtExit.Load())
	yield("handler_runs_failed", h.counters.failed.Load())
	yield("handler_runs_timed_out", h.counters.timedOut.Load())
	yield("handler_outputs_cut", h.counters.truncated.Load())
	yield("handler_values_replaced", h.counters.replaced.Load())
}

// Stats returns the counters of EachErrorCounter that are not zero.
func (h *Handlers) Stats() map[string]uint64 {
	stats := make(map[string]uint64)
	h.EachErrorCounter(func(name string, n uint64) {
		if n > 0 {
			stats[name] = n
		}
	})
	return stats
}

// Runs are the finished runs of all handlers with the same filters.
type Runs struct {
	Number   uint64
	Duration time.Duration // total
}

// filtersMax is the number of filters whose runs are counted separately. A reload of the
// configuration can add more.
const filtersMax = 64

// runCounter counts runs by filters. The zero value is ready for use.
type runCounter struct {
	mu        sync.Mutex
	byFilters map[string]Runs
}

func (c *runCounter) add(filters string, r Runs) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byFilters == nil {
		c.byFilters = make(map[string]Runs)
	}
	if _, known := c.byFilters[filters]; !known && len(c.byFilters) >= filtersMax {
		filters = "_others"
	}
	sum := c.byFilters[filters]
	c.byFilters[filters] = Runs{sum.Number + r.Number, sum.Duration + r.Duration}
}

// Runs returns the finished runs since the start by the filters of their handlers, such as
// "member-join,user:deploy". After the first 64 filters, all others are counted as "_others".
func (h *Handlers) Runs() map[string]Runs {
	h.runCounter.mu.Lock()
	defer h.runCounter.mu.Unlock()
	return maps.Clone(h.runCounter.byFilters)
}

// Queued returns the number of events that wait for handlers.
func (h *Handlers) Queued() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := 0
	for _, q := range slices.Concat(h.queues, h.removedQueues) {
		n += len(q.waiting)
	}
	return n
}

// Measure calls f with the duration of each further run. f must not block.
func (h *Handlers) Measure(f func(script string, took time.Duration)) { h.measure.Store(&f) }

// counters counts failures.
type counters struct {
	dropped         atomic.Uint64 // events for which a script did not run
	failed          atomic.Uint64 // runs that did not start, or did not end with status 0
	timedOut        atomic.Uint64 // failed runs that were killed by the timeout
	killedAtExit    atomic.Uint64 // failed runs that were killed because the agent exited
	truncated       atomic.Uint64 // runs with more output than is kept
	replaced        atomic.Uint64 // tags and texts that were changed to fit into a variable
	responsesFailed atomic.Uint64 // responses that could not be sent
}
