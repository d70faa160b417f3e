// Package leave runs the graceful leave of the local member, and reminds members that seem to be
// leaving for too long. It holds the step of the leave, the handover of events (handover.go) and
// both timers. It does not know how intents change the status of a member.
package leave

import (
	"errors"
	"net/netip"
	"time"

	"serf/broadcast"
	"serf/membership/internal/delivery"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/membership/internal/wire"
	"serf/swim"
)

// leaveStep is the progress of the local member's leave.
type leaveStep uint8

const (
	leaveNot          leaveStep = iota
	leaveIntentQueued           // until the leave intent and pending user events have been sent
	leaveGossiping              // until the failure detector has gossiped the departure
	leavePropagating            // for LeavePropagateDelay, while others gossip it
	flushing                    // not a leave: see StartFlush
)

// Detector is the part of swim.Node that announces the departure, and contacts a peer before that.
type Detector interface {
	Leave(now time.Time)
	Rejoin(now time.Time, to netip.AddrPort, name string) (swim.Exchange, error)
}

// Leaver holds the local member's leave, if it is in progress.
//
// A flush uses the same step, token and deadline as a leave, so Start ends a flush first.
type Leaver struct {
	env    *env.Env
	node   Detector
	table  *roster.Table
	gossip *spread.Sender
	events *delivery.Pipeline
	cfg    *env.Settings

	step  leaveStep
	token effect.Token
	// id is that of the leave intent, or 0 while none has been queued: see OnJoined.
	id broadcast.ID
	// deadline is when Fire looks at the step again. It is env.Never in leaveNot, and each change
	// of step must set it.
	deadline int64
	// intentErr is what Fire logs at the end of leaveIntentQueued. It is errIntentTimeout from the
	// moment the intent is queued, until OnIntentSent stores the real result.
	intentErr error
	startedAt int64
	// lingeringAt is the next FireLingering, or env.Never. It is independent of the local leave.
	// FireLingering stops it, and Arm starts it again.
	lingeringAt int64

	expectsPeers bool

	handover handover
	limits   handoverLimits
	endBy    int64 // latest deadline of the later steps; Fire sets it while events delay the leave
}

// handoverLimits keep a handover, or gossip to failed members, from making a leave miss the
// deadline of its driver.
type handoverLimits struct {
	wait int64 // when to give up the handover
	end  int64 // when the leave must end if it has waited for the handover
}

// firstAckRounds is the number of gossip intervals for which a leave waits for the ack of a member
// that has failed long ago. It is short, because such a member is usually still down.
const firstAckRounds = 4

// firstAckWaitMin is the minimum of that wait. Faster gossip does not shorten a round trip, so a
// leave would otherwise give up the events of an outage while the ack is on its way.
const firstAckWaitMin = 400 * time.Millisecond

// pendingEventsInterval is how often a leaving member checks whether its user events have been
// sent.
const pendingEventsInterval = 100 * time.Millisecond

// Errors of NoticeLeaveTimeout.
var (
	errIntentTimeout = errors.New("leave intent not gossiped in time")
	errLeaveTimeout  = errors.New("departure not gossiped in time")
)

// New returns a Leaver for a member that is alive.
func New(cfg *env.Settings, e *env.Env, node Detector, table *roster.Table, gossip *spread.Sender, events *delivery.Pipeline) Leaver {
	return Leaver{
		cfg: cfg, env: e, node: node, table: table, gossip: gossip, events: events,
		deadline: env.Never, lingeringAt: env.Never, endBy: env.Never, limits: handoverLimits{env.Never, env.Never},
		handover: handover{env: e, node: node, table: table, gossip: gossip, events: events},
	}
}

// SetDeadline implements Cluster.SetLeaveDeadline. Of 3 s, the handover gets up to 1.8 s and the
// departure at least 0.7 s. The rest is a margin for a busy host.
func (l *Leaver) SetDeadline(now, deadline time.Time) {
	at, left := l.env.At(now), int64(min(deadline.Sub(now), env.Never/2))
	l.limits = handoverLimits{wait: min(l.limits.wait, at+left/5*3), end: min(l.limits.end, at+left/6*5)}
}

// Start starts the leave of a member that is alive, and returns the Lamport time of its intent.
// joining reports that a Join may still succeed: see OnJoined.
//
// The leave intent is gossiped before the departure, so that peers report the member as left, and
// not as failed. A lone member has no peer to tell, and does not wait.
func (l *Leaver) Start(now time.Time, token effect.Token, joining bool) uint64 {
	if l.step == flushing {
		l.endFlush()
	}
	l.env.SetState(env.Leaving)
	at, timeout := l.env.At(now), int64(l.cfg.BroadcastTimeout)
	m := l.applyIntent(at)
	l.step, l.token, l.deadline, l.startedAt = leaveIntentQueued, token, at, at
	switch {
	case l.table.OthersAlive(false):
		l.id, l.intentErr = l.gossip.Track(now, spread.Intents, wire.AppendLeave(nil, m))
		if l.intentErr == nil {
			l.deadline += timeout
			l.intentErr = errIntentTimeout
		}
	case joining:
		// A peer may already have the join request, and list this member. Wait briefly for its
		// reply.
		l.deadline += int64(pendingEventsInterval)
	}
	return m.LTime
}

// applyIntent creates a leave intent of the local member.
func (l *Leaver) applyIntent(at int64) wire.LeaveIntent {
	m := wire.LeaveIntent{LTime: l.table.Time(), Node: l.env.Name()}
	l.table.OnLeaveIntent(at, m.LTime, m.Node, false)
	return m
}

// InProgress reports whether the leave has started and not ended.
func (l *Leaver) InProgress() bool { return l.step != leaveNot }

// OnJoined gossips the leave to members that a Join found after Leave was called.
//
// An agent is stopped just after its start, while it is joining. It was alone at Start and gossiped
// no intent, but the seed has added it, and must not report it as failed.
func (l *Leaver) OnJoined(now time.Time) {
	if l.env.State() != env.Leaving || l.id != 0 || !l.table.OthersAlive(false) {
		return
	}
	// The clock is now later than all intents from a previous run that these members have stored.
	m := l.applyIntent(l.env.At(now))
	id, err := l.gossip.Track(now, spread.Intents, wire.AppendLeave(nil, m))
	l.id = id
	if err == nil && l.step == leaveIntentQueued {
		l.intentErr, l.deadline = errIntentTimeout, l.env.At(now)+int64(l.cfg.BroadcastTimeout)
	}
}

// OnIntentSent ends the first step if it waits for this broadcast, and reports whether it does.
func (l *Leaver) OnIntentSent(now time.Time, id broadcast.ID, err error) bool {
	if l.step != leaveIntentQueued || l.id != id {
		return false
	}
	l.intentErr, l.deadline = err, l.env.At(now)
	return true
}

// Deadline returns when Fire or FireLingering must be called.
func (l *Leaver) Deadline() int64 { return min(l.deadline, l.lingeringAt) }

// Fire ends the current step of the leave if that is due, and starts the next one.
//
// Each step has a timeout, because a member must get out even if nothing that it sends is gossiped.
func (l *Leaver) Fire(now time.Time) {
	at := l.env.At(now)
	if l.deadline > at {
		return
	}
	switch l.step {
	case flushing:
		l.fireFlush(now)
	case leaveIntentQueued:
		if until, endBy := l.awaitsEventsUntil(); at < until {
			// A script sends an event and then stops the agent. The event must get out first.
			l.deadline, l.endBy = min(until, at+int64(pendingEventsInterval)), endBy
			l.handover.proceed(now)
			return
		}
		if l.intentErr != nil {
			l.env.Notice(effect.Notice{Kind: effect.NoticeLeaveTimeout, Err: l.intentErr})
		}
		l.step, l.deadline = leaveGossiping, min(l.endBy, at+int64(l.cfg.BroadcastTimeout))
		l.node.Leave(now)
	case leaveGossiping:
		l.env.Notice(effect.Notice{Kind: effect.NoticeLeaveTimeout, Err: errLeaveTimeout})
		l.beginLeavePropagation(now)
	case leavePropagating:
		l.step, l.deadline = leaveNot, env.Never
		l.reportLostEvents()
		l.env.SetState(env.Left)
		l.events.Flush() // the agent exits now
		l.env.Done(effect.Done{Token: l.token})
	}
}

// awaitsEventsUntil returns until when local user events delay the departure, or 0 if none needs
// this member to reach a peer. endBy limits the steps after such a delay.
//
// The handover case, and events that are left while no other member is present, reach the last
// line, which applies the deadline of the driver.
func (l *Leaver) awaitsEventsUntil() (until, endBy int64) {
	until = l.startedAt + int64(l.cfg.BroadcastTimeout)
	switch {
	case l.events.HasUnconfirmed() && l.table.OthersAlive(true):
		// Peers download large events from this member, which takes longer than gossip.
		return until, env.Never
	case l.events.Pending() == 0 && l.handover.isPending():
		if !l.handover.hasAck && !l.gossip.HasTarget() {
			until = min(until, l.startedAt+int64(max(firstAckRounds*l.cfg.GossipInterval, firstAckWaitMin)))
		}
	case l.events.Pending() == 0 && l.gossip.InFlight(spread.Events) == 0:
		return 0, env.Never
	case l.table.OthersAlive(true):
		// The events are getting out, which matters more than the deadline of the driver.
		return until, env.Never
	}
	return min(until, l.limits.wait), l.limits.end
}

// reportLostEvents counts and logs the local events that other members may lack.
//
// An agent that is cut off accepts an event, and is then stopped. The event must not vanish
// silently. There is no such warning if all other members have left, because then no member misses
// the event.
func (l *Leaver) reportLostEvents() {
	l.events.DropUnsent()
	if l.table.Failed() > 0 || l.table.OthersAlive(true) || l.awaitsJoin() {
		l.events.CountUnheard("may be lost")
	}
}

// awaitsJoin reports whether the member was meant to join a cluster, and has not done so yet.
//
// The events of such a member were meant for that cluster, and are lost if it leaves now.
func (l *Leaver) awaitsJoin() bool {
	isConfigured := l.cfg.IgnoreMissed || l.cfg.ReplayMissed || l.cfg.Discovers
	return !l.env.Synced() && (l.expectsPeers || isConfigured || l.cfg.WasInCluster())
}

// ExpectPeers notes that the member has addresses of others to join.
func (l *Leaver) ExpectPeers() { l.expectsPeers = true }

// OnLeft continues the leave when the failure detector has gossiped the departure.
func (l *Leaver) OnLeft(now time.Time) {
	if l.step == leaveGossiping {
		l.beginLeavePropagation(now)
	}
}

func (l *Leaver) beginLeavePropagation(now time.Time) {
	l.step, l.deadline = leavePropagating, min(l.endBy, l.env.At(now)+int64(l.cfg.LeavePropagateDelay))
}

// Stop aborts the leave, and reports the events that are lost with this member.
func (l *Leaver) Stop() {
	l.reportLostEvents()
	if l.InProgress() {
		l.env.Done(effect.Done{Token: l.token, Err: effect.ErrStopped})
	}
	l.step, l.deadline = leaveNot, env.Never
}

// lingeringLeavesMax is the maximum number of messages that FireLingering sends at a time.
const lingeringLeavesMax = 16

// Arm starts or stops the timer of FireLingering.
func (l *Leaver) Arm(at int64) {
	switch {
	case l.table.Leaving() == 0:
		l.lingeringAt = env.Never
	case l.lingeringAt == env.Never && l.env.State() == env.Alive:
		l.lingeringAt = at + int64(l.cfg.LeaveTimeMax)
	}
}

// FireLingering sends members that have been leaving for too long a leave intent about
// themselves. A member that has already returned refutes it, and all members receive the
// refutation. A member that is leaving ignores it.
//
// The intent has the present time, not that of the leave: the member may have sent a later join
// intent that has not arrived here. It would ignore an older leave intent.
//
// Without the reminder, a restarted member whose join intent was lost would stay leaving here.
func (l *Leaver) FireLingering(now time.Time) {
	if l.lingeringAt > l.env.At(now) {
		return
	}
	l.lingeringAt = env.Never
	if l.env.State() != env.Alive {
		return
	}
	members := l.table.LeavingSince(l.env.At(now) - int64(l.cfg.LeaveTimeMax))
	for _, m := range members[:min(len(members), lingeringLeavesMax)] {
		l.gossip.Send(now, m.Addr, wire.AppendLeave(nil, wire.LeaveIntent{LTime: l.table.Time(), Node: m.Name}), false)
	}
}
