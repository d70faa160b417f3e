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
		c.copiesPackets = true
		c.fireOwnTimers(now)
		c.copiesPackets = false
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

// fireOwnTimers processes the timers outside the failure detector. Each does nothing unless it has
// expired. Seeded runs depend on their order.
//
// Any timer may call the failure detector, so drainSwim follows each one. Otherwise the next timer
// could act on a member table that lacks the result, or change what a waiting push/pull contains.
func (c *Cluster) fireOwnTimers(now time.Time) {
	for _, fire := range [...]func(now time.Time){
		c.events.FireCoalescers,
		c.queries.Fire,
		c.fireTable,
		c.fireStartupBuffer,
		c.fireReorder,
		c.events.DeliverOrdered,
		c.fireRepair,
		c.fireCommands,
		c.joins.Fire,
		c.fireRecorder,
		c.reconnect.FireRejoin,
		c.leave.FireLingering,
		c.joins.FireStateSync,
		c.reconnect.FireReconnect,
		c.reconnect.FireSeek,
		c.queries.FireVote,
		c.leave.Fire,
		c.values.Fire,
	} {
		fire(now)
		c.drainSwim(now)
	}
}

func (c *Cluster) fireTable(now time.Time) {
	c.table.Fire(c.env.At(now), func(name string) bool { return env.IsAlive(c.node.Lookup(name)) })
}

func (c *Cluster) fireStartupBuffer(now time.Time) {
	if c.events.StartupDeadline() <= c.env.At(now) {
		c.deliverChanges(now)
		c.events.ReleaseStartupBuffer(now)
	}
}

func (c *Cluster) fireReorder(now time.Time) {
	if c.repair.ReorderDeadline() <= c.env.At(now) {
		c.deliverChanges(now)
		c.repair.FireReorder(now)
	}
}

func (c *Cluster) fireRepair(now time.Time) {
	compared := c.repair.Fire(now)
	if compared != nil {
		// The merge changes the member table, so the outputs from before it are handled first.
		c.drainSwim(now)
		c.mergeComparison(now, compared)
	}
}

func (c *Cluster) fireCommands(now time.Time) { c.commands.Fire(c.env.At(now)) }

func (c *Cluster) fireRecorder(now time.Time) {
	c.recorder.Fire(c.env.At(now), c.table.LamportClock())
}

// mergeComparison merges the reply to a comparison of ranges.
func (c *Cluster) mergeComparison(now time.Time, s *swim.State) {
	before := c.repair.MemberSum()
	c.node.MergeMembers(now, s.Members)
	c.drainSwim(now) // the statuses in the user state may be those of the new members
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
//
// Each deadline here needs an entry in fireOwnTimers that moves it, or the driver would call
// HandleDeadline without end. endInput caches the result in c.due.
func (c *Cluster) nextOwnDeadline() int64 {
	return min(
		c.table.Deadline(), c.recorder.Deadline(), c.commands.Deadline(), c.events.Deadline(), c.reconnect.Deadline(),
		c.joins.Deadline(), c.leave.Deadline(), c.queries.Deadline(), c.repair.Deadline(), c.values.Deadline(),
	)
}
