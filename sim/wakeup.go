package sim

// wakeUp is the timer of a host.
type wakeUp struct {
	due   int64 // the member's next deadline, or never
	set   int64 // time of the scheduled event, or never
	place int32 // place of this event in the clock; 0: it cannot be removed
}

// asleep is the timer of a host that is down.
var asleep = wakeUp{due: never, set: never}

// due returns the member's next deadline in virtual time.
func (h *host) due() int64 {
	if after := int64(h.cluster.Due()); after != never {
		return h.born + after
	}
	return never
}

// wakeAt sets the timer.
func (h *host) wakeAt(due int64) {
	u, c := &h.wakeUp, &h.world.clock
	u.due = max(due, c.now)
	earlierEventStays := u.due > u.set && u.place == 0
	if u.due == u.set || earlierEventStays {
		return // wake sets the timer again if necessary
	}
	if u.place != 0 {
		c.remove(u.place)
	}
	u.set, u.place = u.due, 0
	if u.due != never {
		u.place = c.add(event{at: u.due, host: int32(h.index)})
	}
}

// wake handles a timer event. Some events cannot be removed when the deadline changes. wake ignores
// them if an earlier event has replaced them, and sets the timer again if the deadline is later.
func (h *host) wake() {
	u, now := &h.wakeUp, h.world.clock.now
	if u.set != now {
		return
	}
	u.place = 0
	if u.due <= now {
		h.deadline() // set is unchanged until the host handles the deadline
		return
	}
	u.set = never
	h.wakeAt(u.due)
}

// fire passes the deadline to the member. If the deadline has changed while it was queued, fire
// sets the timer again.
func (h *host) fire() {
	u := &h.wakeUp
	u.set = never
	if u.due > h.world.clock.now {
		h.wakeAt(u.due)
		return
	}
	h.world.because(Cause{Kind: CauseTimer, From: -1})
	if t := h.world.watch.tracer; t != nil {
		t.deadline(h.index)
	}
	h.cluster.HandleDeadline(h.now())
	h.drain()
}
