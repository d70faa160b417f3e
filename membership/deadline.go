package membership

import "time"

// HandleDeadline processes the timers that have expired. It may be called at any time.
//
// Timers of this package come first. They may call the failure detector, and each such input
// overwrites the bytes of its earlier effects, so these are copied. For the same reason, new
// broadcasts and unicasts are only sent by this method: after any other input, the driver may not
// have taken all packets yet.
func (c *Cluster) HandleDeadline(now time.Time) {
	if c.stopped() {
		return
	}
	c.dropExpired(now)
	at := c.at(now)
	if c.due <= at {
		c.changed, c.inOwnTimers = true, true
		c.fireOwnTimers(now, at)
		c.inOwnTimers = false
	}
	if c.nextSwimDeadline() <= at {
		c.wakeAt = never
		c.flushUnicasts(now)
		c.node.HandleDeadline(now)
		c.drainSwim(now)
	}
	c.endInputIfChanged(now)
}

// fireOwnTimers processes the expired timers outside the failure detector.
func (c *Cluster) fireOwnTimers(now time.Time, at int64) {
	c.events.memberCoalescer.HandleDeadline(now)
	c.events.userCoalescer.HandleDeadline(now)
	c.queries.HandleDeadline(now)
	c.repeatQueries(now)
	if c.reapAt <= at {
		c.reapAt = never
		c.table.reap(at)
	}
	if c.table.prunes.nextDeadline() <= at {
		c.table.firePrunes(at, c.isAliveInSwim)
	}
	if c.startup.nextDeadline() <= at {
		c.releaseStartupBuffer(now)
	}
	if c.reorderDeadline() <= at {
		c.fireReorder(now)
	}
	c.deliverOrdered(now)
	if c.fetches.nextDeadline() <= at {
		c.fireFetches(now)
	}
	if c.repair.at <= at {
		c.fireRepair(now)
	}
	if c.nextWaitDeadline() <= at {
		c.fireWaits(at)
	}
	if c.joins.dialAt <= at {
		c.dialJoins(now)
	}
	if c.recorded.at <= at {
		c.recordClock()
	}
	if c.rejoin.retryAt <= at {
		c.fireRejoin(now)
	}
	if c.lingeringAt <= at {
		c.sendLingeringLeaves(now)
	}
	if c.stateSync.nextDeadline() <= at {
		c.fireStateSync(now)
	}
	if c.rejoin.reconnectAt <= at {
		c.fireReconnect(now)
	}
	if c.rejoin.seekAt <= at {
		c.fireSeek(now)
	}
	if c.conflict.pingUntil <= at {
		c.fireClaimantTimeout(now)
	}
	if c.leave.deadline <= at {
		c.fireLeave(now)
	}
}

// NextDeadline returns when HandleDeadline must be called, or the zero time if no timer is armed.
func (c *Cluster) NextDeadline() time.Time {
	due := c.Due()
	if due == never {
		return time.Time{}
	}
	return c.epoch.At(int64(due))
}

// Due returns NextDeadline as the time since New, or math.MaxInt64 if no timer is armed.
func (c *Cluster) Due() time.Duration {
	if c.stopped() {
		return never
	}
	return time.Duration(min(c.due, c.nextSwimDeadline()))
}

// nextSwimDeadline returns when the failure detector must be called. It has the same epoch as c.
func (c *Cluster) nextSwimDeadline() int64 { return min(c.wakeAt, int64(c.node.NextDeadlineOffset())) }

// nextOwnDeadline returns the earliest deadline outside the failure detector.
func (c *Cluster) nextOwnDeadline() int64 {
	earliest := min(
		c.reapAt, c.lingeringAt, c.joins.dialAt, c.recorded.at, c.rejoin.reconnectAt, c.rejoin.retryAt,
		c.leave.deadline, c.conflict.pingUntil, c.rejoin.seekAt,
		c.repair.at, c.fetches.nextDeadline(), c.reorderDeadline(),
		c.table.prunes.nextDeadline(), c.startup.nextDeadline(), c.nextWaitDeadline(),
		c.stateSync.nextDeadline(),
	)
	for _, deadline := range [...]time.Time{
		c.events.memberCoalescer.NextDeadline(), c.events.userCoalescer.NextDeadline(),
		c.queries.NextDeadline(),
	} {
		if !deadline.IsZero() {
			earliest = min(earliest, c.at(deadline))
		}
	}
	return earliest
}

// arm starts the periodic timers that are needed, and stops the others.
func (c *Cluster) arm(now time.Time) {
	at := c.at(now)
	switch {
	case !c.table.reapable():
		c.reapAt = never
	case c.reapAt == never:
		c.reapAt = at + int64(c.cfg.ReapInterval)
	}
	switch {
	case c.table.leaving == 0:
		c.lingeringAt = never
	case c.lingeringAt == never && c.state == StateAlive:
		c.lingeringAt = at + c.leaveTimeMax()
	}
	c.armReconnect(at)
	c.armSeek(at)
	c.armRecord(at)
	c.armRejoin(at)
}
