package sim

import (
	"slices"
	"time"

	"serf/swim"
)

// Block keeps host i from sending and receiving for d, as in the experiments of the Lifeguard
// paper. Outgoing messages wait until the block ends, and incoming ones are queued as with Freeze.
// Timers still fire; see swim.Node.SetBlocked. Another call can extend the block, but not shorten
// it.
func (w *World) Block(i int, d time.Duration) {
	h := &w.hosts[i]
	until := w.clock.now + int64(d)
	if !h.up || until <= h.inbox.blocked || d <= 0 {
		return
	}
	begin := h.inbox.blocked <= w.clock.now
	w.tried, h.inbox.blocked = true, until
	h.later(until, func() {
		if h.inbox.blocked == until {
			h.unblock()
		}
	})
	if begin {
		h.hold(true)
	}
}

// Pace makes host i handle one input per d from now on. Unlike Slow, it does not delay timers.
func (w *World) Pace(i int, d time.Duration) {
	h := &w.hosts[i]
	w.tried, h.inbox.pace = true, d
}

// hold informs the member whether its sends are blocked.
func (h *host) hold(on bool) {
	h.cluster.SetBlocked(h.now(), on)
	h.drain()
}

// unblock sends the queued messages, then what the member has yet to send. Then it handles the
// queued inputs.
func (h *host) unblock() {
	out := h.outbox
	h.outbox = nil
	for i := range out {
		h.wire(&out[i])
	}
	h.hold(false)
	if len(h.inbox.waiting) > 0 {
		h.scheduleWork()
	}
}

// post sends e, or queues it while the host is blocked. The queue stays short: the member sends at
// most one probe, one round of gossip and one push/pull during a block, and the messages of
// commands.
func (h *host) post(e *swim.Effect) {
	if !h.world.tried || h.inbox.blocked <= h.world.clock.now {
		h.wire(e)
		return
	}
	later := *e
	later.Body = slices.Clone(e.Body)
	later.Batch.Body, later.Batch.Sizes = slices.Clone(e.Batch.Body), slices.Clone(e.Batch.Sizes)
	h.outbox = append(h.outbox, later)
	h.world.counts.Delayed++
}
