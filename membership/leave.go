package membership

import (
	"errors"
	"time"

	"serf/broadcast"
	"serf/membership/snapshot"
)

// leaveStep is the progress of the local member's leave.
type leaveStep uint8

const (
	leaveNot          leaveStep = iota
	leaveIntentQueued           // until the leave intent and pending user events have been sent
	leaveGossiping              // until the failure detector has gossiped the departure
	leavePropagating            // for LeavePropagateDelay, while others gossip it
)

// leaveState is the local member's leave, if it is in progress.
type leaveState struct {
	step        leaveStep
	token       Token
	id          broadcast.ID // of the leave intent
	deadline    int64        // of the step
	intentErr   error        // why the leave intent was not gossiped
	eventsUntil int64        // when to stop waiting for pending user events
}

// pendingEventsInterval is how often a leaving member checks whether its user events have been
// sent.
const pendingEventsInterval = 100 * time.Millisecond

// Errors of NoticeLeaveTimeout.
var (
	errIntentTimeout = errors.New("leave intent not gossiped in time")
	errLeaveTimeout  = errors.New("departure not gossiped in time")
)

// Leave announces that this member leaves, so that other members do not consider it failed. Done
// follows when the departure has been gossiped or has timed out. The member remains reachable until
// the driver stops it. Pending user events are sent first, within BroadcastTimeout. After the
// member has left, Done follows immediately.
//
// It returns ErrLeaving during another Leave, and ErrShutdown. In these cases nothing has changed.
func (c *Cluster) Leave(now time.Time, token Token) error {
	switch c.state {
	case StateLeaving:
		return ErrLeaving
	case StateShutdown:
		return ErrShutdown
	case StateLeft:
		c.done(Done{Token: token})
		return nil
	}
	c.record(snapshot.Record{Kind: snapshot.RecordLeave})
	c.setState(StateLeaving)
	m := leaveIntent{LTime: c.table.clock.Time(), Node: c.table.local}
	c.table.clock.Increment()
	at, timeout := c.at(now), int64(c.cfg.BroadcastTimeout)
	c.table.leaveIntent(at, m.LTime, m.Node, false)
	c.noteIntent(m.LTime)
	c.leave = leaveState{step: leaveIntentQueued, token: token, deadline: at, eventsUntil: at + timeout}
	switch {
	case !c.table.othersAlive(false) && len(c.joins.dials) > 0:
		// A Join may still succeed: see announceLeaveToJoined.
		c.leave.deadline += int64(pendingEventsInterval)
	case c.table.othersAlive(false):
		id, err := c.broadcast(now, queueIntent, appendLeave(nil, m), true)
		c.leave.id, c.leave.intentErr = id, err
		if err == nil {
			c.leave.deadline += timeout
			c.leave.intentErr = errIntentTimeout
		}
	}
	c.endInput(now)
	return nil
}

// announceLeaveToJoined gossips the leave to members that a Join found after Leave was called.
func (c *Cluster) announceLeaveToJoined(now time.Time) {
	if c.state != StateLeaving || c.leave.id != 0 {
		return
	}
	// The clock is now later than all intents from a previous run that these members have stored.
	m := leaveIntent{LTime: c.table.clock.Time(), Node: c.table.local}
	c.table.leaveIntent(c.at(now), m.LTime, m.Node, false)
	id, err := c.broadcast(now, queueIntent, appendLeave(nil, m), true)
	if c.leave.id = id; err == nil && c.leave.step == leaveIntentQueued {
		c.leave.intentErr, c.leave.deadline = errIntentTimeout, c.at(now)+int64(c.cfg.BroadcastTimeout)
	}
}

// fireLeave ends the current step of the leave and starts the next one.
func (c *Cluster) fireLeave(now time.Time) {
	at := c.at(now)
	switch c.leave.step {
	case leaveIntentQueued:
		if c.events.pacer.Len()+c.events.inFlight > 0 && at < c.leave.eventsUntil {
			c.leave.deadline = min(c.leave.eventsUntil, at+int64(pendingEventsInterval))
			return
		}
		if c.leave.intentErr != nil {
			c.notice(Notice{Kind: NoticeLeaveTimeout, Err: c.leave.intentErr})
		}
		c.leave.step, c.leave.deadline = leaveGossiping, at+int64(c.cfg.BroadcastTimeout)
		c.node.Leave(now)
		c.drainSwim(now)
	case leaveGossiping:
		c.notice(Notice{Kind: NoticeLeaveTimeout, Err: errLeaveTimeout})
		c.beginLeavePropagation(now)
	case leavePropagating:
		c.leave.step, c.leave.deadline = leaveNot, never
		c.dropUnsent()
		if c.table.failed > 0 || c.table.othersAlive(true) {
			c.countUnheard("may be lost")
		}
		c.setState(StateLeft)
		c.flushWindows() // the agent exits now
		c.done(Done{Token: c.leave.token})
	}
}

// onSwimLeft continues the leave when the failure detector has gossiped the departure.
func (c *Cluster) onSwimLeft(now time.Time) {
	if c.leave.step == leaveGossiping {
		c.beginLeavePropagation(now)
	}
}

func (c *Cluster) beginLeavePropagation(now time.Time) {
	c.leave.step, c.leave.deadline = leavePropagating, c.at(now)+int64(c.cfg.LeavePropagateDelay)
}
