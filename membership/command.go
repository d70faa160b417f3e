package membership

import (
	"bytes"
	"maps"
	"net/netip"
	"slices"
	"time"

	"serf/broadcast"
)

// broadcastWait is a command that ends when its broadcast has been sent often enough.
type broadcastWait struct {
	token      Token
	id         broadcast.ID // in the intent queue; 0: the metadata in the failure detector
	deadline   int64
	timeoutErr error // Done.Err after the deadline
}

// ForceLeave changes the status of a failed member to left in the whole cluster. A member that is
// alive refutes it. With prune, the member is also removed. The member need not be in the local
// table. Done follows when the intent has been gossiped, or with ErrForceLeaveTimeout.
//
// It returns ErrStopped, ErrBusy, or an error if node is too long to be gossiped. In these cases
// nothing has changed.
func (c *Cluster) ForceLeave(now time.Time, token Token, node string, prune bool) error {
	if c.stopped() {
		return ErrStopped
	}
	if c.busy() {
		return ErrBusy
	}
	// A member that has just joined uses the local clock for its join intent. The leave intent must
	// be later, in case the join intent has not arrived yet.
	m := leaveIntent{LTime: later(c.table.clock.Time()), Node: node, Prune: prune}
	if err := c.broadcasts.check(appendLeave(nil, m)); err != nil {
		return err
	}
	// Count before the intent is applied: in a cluster of two, the other member must receive it to
	// refute it.
	others := c.table.othersAlive(true)
	c.abandonLost(node)
	// This only fails if too many intents are stored.
	c.table.leaveIntent(c.at(now), m.LTime, m.Node, m.Prune)
	c.noteIntent(m.LTime)
	c.deliverChanges(now)
	if !others {
		c.done(Done{Token: token})
		c.endInput(now)
		return nil
	}
	id, err := c.broadcast(now, queueIntent, appendLeave(nil, m), true)
	if err != nil {
		panic(err) // the length was checked
	}
	c.addWait(now, token, id, ErrForceLeaveTimeout)
	c.endInput(now)
	return nil
}

// SetAddr changes the address of the local member. Other members receive it with the next
// push/pulls, and accept it once they have failed to reach the member at its former address.
//
// It returns ErrStopped, or an error if addr is invalid or the member is leaving. In these cases
// nothing has changed.
func (c *Cluster) SetAddr(now time.Time, addr netip.AddrPort) error {
	if c.stopped() {
		return ErrStopped
	}
	if err := c.node.SetAddr(now, addr); err != nil {
		return err
	}
	c.cfg.Swim.Advertise = addr
	c.queries.SetSource(c.cfg.source())
	c.node.ExpeditePushPulls(unresolvedPushPulls)
	c.drainSwim(now)
	c.endInput(now)
	return nil
}

// SetTags replaces the local member's tags. Done follows when they have been gossiped, or with
// ErrUpdateTimeout. Equal tags are not gossiped again.
//
// It returns ErrStopped, ErrBusy, ErrTagsTooLong, or an error if the member has left. In these
// cases nothing has changed.
func (c *Cluster) SetTags(now time.Time, token Token, tags map[string]string) error {
	if c.stopped() {
		return ErrStopped
	}
	if c.busy() {
		return ErrBusy
	}
	meta := AppendTags(nil, c.cfg.ProtocolVersion, tags)
	if len(meta) > TagsBytesMax {
		return ErrTagsTooLong
	}
	if len(tags) == 0 && len(c.tags) == 0 || bytes.Equal(meta, c.meta) {
		c.tags = maps.Clone(tags)
		c.done(Done{Token: token})
		return nil
	}
	if err := c.node.SetMeta(now, meta); err != nil {
		return err
	}
	c.tags, c.meta = maps.Clone(tags), meta
	c.addWait(now, token, 0, ErrUpdateTimeout)
	c.drainSwim(now)
	c.endInput(now)
	return nil
}

// Shutdown stops the state machine: pending commands end with ErrStopped, delayed events are
// delivered, and later inputs are ignored. Other members consider this one failed unless it has
// left. A second call has no effect.
func (c *Cluster) Shutdown(now time.Time) {
	if c.stopped() {
		return
	}
	for _, j := range c.joins.running {
		c.done(Done{Token: j.token, Joined: j.joined, Err: ErrStopped})
	}
	for _, w := range c.waits {
		c.done(Done{Token: w.token, Err: ErrStopped})
	}
	for _, s := range c.sends {
		c.done(Done{Token: s.token, Err: ErrStopped})
	}
	if c.leave.step != leaveNot {
		c.done(Done{Token: c.leave.token, Err: ErrStopped})
	}
	for _, k := range c.keys.pending {
		if k.isLocal {
			c.done(Done{Token: k.token, Err: ErrStopped})
		}
	}
	for _, t := range c.pathTests {
		c.done(Done{Token: t.token, Err: ErrStopped})
	}
	c.pathTests = nil
	c.joins.running, c.joins.dials, c.waits, c.sends, c.leave = nil, nil, nil, nil, leaveState{deadline: never}
	c.endQueries(now)
	c.dropUnsent()
	c.events.reorder.Advance(c.events.user.Time())
	c.deliverOrdered(now)
	c.flushWindows()
	c.recordClock()
	c.setState(StateShutdown)
}

// busy reports whether the maximum number of commands is in progress.
func (c *Cluster) busy() bool {
	return len(c.waits)+len(c.sends)+len(c.joins.running)+len(c.queries.running) >= c.cfg.CommandsMax
}

// addWait makes a command wait for the broadcast with the given ID. All commands wait equally long.
func (c *Cluster) addWait(now time.Time, token Token, id broadcast.ID, timeoutErr error) {
	c.waits = append(c.waits, broadcastWait{token, id, c.at(now) + int64(c.cfg.BroadcastTimeout), timeoutErr})
}

// onIntentSent ends the command, or the step of the local leave, that waits for this broadcast.
func (c *Cluster) onIntentSent(now time.Time, f broadcast.Finished) {
	var err error
	if f.Why == broadcast.Dropped {
		err = ErrBroadcastDropped
	}
	if c.leave.step == leaveIntentQueued && c.leave.id == f.ID {
		c.leave.intentErr, c.leave.deadline = err, c.at(now)
		return
	}
	c.finishWaits(f.ID, err)
}

// finishWaits ends the commands that wait for the broadcast with the given ID.
func (c *Cluster) finishWaits(id broadcast.ID, err error) {
	c.waits = slices.DeleteFunc(c.waits, func(w broadcastWait) bool {
		if w.id == id {
			c.done(Done{Token: w.token, Err: err})
		}
		return w.id == id
	})
}

func (c *Cluster) nextWaitDeadline() int64 {
	if len(c.waits) == 0 {
		return never
	}
	return c.waits[0].deadline
}

// fireWaits ends the commands whose deadline has passed.
func (c *Cluster) fireWaits(at int64) {
	for len(c.waits) > 0 && c.waits[0].deadline <= at {
		c.done(Done{Token: c.waits[0].token, Err: c.waits[0].timeoutErr})
		c.waits = slices.Delete(c.waits, 0, 1)
	}
}
