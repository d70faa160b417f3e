package membership

import (
	"time"

	"serf/membership/internal/delivery"
	"serf/membership/internal/env"
	"serf/swim"
)

// HandleDeadline processes the timers that have expired. It may be called at any time.
//
// Timers of this package come first. They may call the failure detector, and each such input
// overwrites the bytes of its earlier effects, so these are copied. For the same reason, new
// broadcasts and unicasts are only sent by this method: after any other input, the driver may not
// have taken all packets yet.
func (c *Cluster) HandleDeadline(now time.Time) {
	if c.env.Stopped() {
		return
	}
	c.gossip.DropExpired(now)
	at := c.env.At(now)
	if c.due <= at {
		c.env.MarkChanged()
		c.inOwnTimers = true
		c.fireOwnTimers(now, at)
		c.inOwnTimers = false
	}
	if c.nextSwimDeadline() <= at {
		for m := c.gossip.Flush(now); m != nil; m = c.gossip.Flush(now) {
			c.env.MarkChanged()
			c.deliverChanges(now)
			c.queries.OnLocalQuery(now, m)
		}
		c.node.HandleDeadline(now)
		c.drainSwim(now)
	}
	c.endInputIfChanged(now)
}

// fireOwnTimers processes the expired timers outside the failure detector. Parts may call the
// failure detector, but only drainSwim takes its outputs. Seeded runs depend on this order.
func (c *Cluster) fireOwnTimers(now time.Time, at int64) {
	c.events.FireCoalescers(now)
	c.queries.Fire(now)
	c.table.Fire(at, func(name string) bool { return env.IsAlive(c.node.Lookup(name)) })
	if c.events.StartupDeadline() <= at {
		c.deliverChanges(now)
		c.events.ReleaseStartupBuffer(now)
	}
	if c.repair.ReorderDeadline() <= at {
		c.deliverChanges(now)
		c.repair.FireReorder(now)
	}
	c.events.DeliverOrdered(now)
	compared := c.repair.Fire(now)
	c.drainSwim(now)
	if compared != nil {
		c.mergeComparison(now, compared)
	}
	c.commands.Fire(at)
	c.joins.Fire(now)
	c.drainSwim(now)
	if c.recorder.Deadline() <= at {
		c.recorder.RecordClock(c.table.LamportClock())
	}
	c.reconnect.FireRejoin(now)
	c.drainSwim(now)
	c.leave.FireLingering(now)
	c.joins.FireStateSync(now)
	c.drainSwim(now)
	c.reconnect.FireReconnect(now)
	c.drainSwim(now)
	c.reconnect.FireSeek(now)
	c.drainSwim(now)
	c.queries.FireVote(now)
	c.leave.Fire(now)
	c.drainSwim(now)
}

// mergeComparison merges the reply to a comparison of ranges.
func (c *Cluster) mergeComparison(now time.Time, s *swim.State) {
	before := c.repair.MemberSum()
	c.node.MergeMembers(now, s.Members)
	c.drainSwim(now)
	if state := c.mergeUserState(now, s.User, delivery.MergeOptions{}); state != nil {
		c.correctStatuses(now, state, s.Members)
	}
	c.repair.OnCompared(c.repair.MemberSum() != before)
}

// NextDeadline returns when HandleDeadline must be called, or the zero time if no timer is armed.
func (c *Cluster) NextDeadline() time.Time {
	due := c.Due()
	if due == env.Never {
		return time.Time{}
	}
	return c.env.Time(int64(due))
}

// Due returns NextDeadline as the time since New, or math.MaxInt64 if no timer is armed.
func (c *Cluster) Due() time.Duration {
	if c.env.Stopped() {
		return env.Never
	}
	return time.Duration(min(c.due, c.nextSwimDeadline()))
}

// nextSwimDeadline returns when the failure detector must be called. It has the same epoch as c.
func (c *Cluster) nextSwimDeadline() int64 {
	return min(c.gossip.Deadline(), int64(c.node.NextDeadlineOffset()))
}

// nextOwnDeadline returns the earliest deadline outside the failure detector.
func (c *Cluster) nextOwnDeadline() int64 {
	return min(
		c.table.Deadline(), c.recorder.Deadline(), c.commands.Deadline(), c.events.Deadline(), c.reconnect.Deadline(),
		c.joins.Deadline(), c.leave.Deadline(), c.queries.Deadline(), c.repair.Deadline(),
	)
}
