package leave

import (
	"time"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/swim"
)

// handoverPingsMax is the number of alive members, and of failed ones, that are pinged at a time.
const handoverPingsMax = 4

// handover passes the local events that no peer has confirmed to one peer in push/pulls. It pings
// members until one acks, and then sends that member one part after another.
//
// An agent accepts a burst while it is cut off, and is stopped just when its link returns. A peer
// would need seconds to notice that it lacks events, and does not fetch from a member that has
// left.
type handover struct {
	env    *env.Env
	node   Detector
	table  *roster.Table
	gossip *spread.Sender
	events *delivery.Pipeline

	isActive bool             // it has pinged members
	peer     *eventbus.Member // that has acked, or nil
	exchange swim.Exchange    // in progress, or 0
	end      uint64           // of the events in exchange; 0 until they are sent
	hasAck   bool             // any member has acked
}

// isPending reports whether there are events to hand over, and members that may lack them.
func (h *handover) isPending() bool {
	return h.events.NeedsHandover() && h.hasPeers()
}

func (h *handover) hasPeers() bool { return h.table.Failed() > 0 || h.table.OthersAlive(false) }

// flushTimeout is the longest delay of a stop without a leave.
const flushTimeout = time.Second

// StartFlush implements Cluster.Flush.
func (l *Leaver) StartFlush(now time.Time, token effect.Token) {
	at := l.env.At(now)
	l.step, l.token, l.deadline, l.startedAt = flushing, token, at, at
}

func (l *Leaver) fireFlush(now time.Time) {
	at, until := l.env.At(now), l.startedAt+int64(flushTimeout)
	if at >= until || l.events.IsFlushed() || !l.handover.hasPeers() {
		l.endFlush()
		return
	}
	l.deadline = min(until, at+int64(pendingEventsInterval))
	l.handover.proceed(now)
}

func (l *Leaver) endFlush() {
	l.step, l.deadline = leaveNot, env.Never
	l.env.Done(effect.Done{Token: l.token})
}

// proceed takes the next step, unless a push/pull is in progress.
func (h *handover) proceed(now time.Time) {
	if h.exchange != 0 || !h.isPending() {
		return
	}
	if h.peer == nil {
		h.isActive = true
		h.ping(now, eventbus.StatusAlive)
		h.ping(now, eventbus.StatusFailed)
		return
	}
	// After an error, such as too many open streams, the next call tries again.
	h.exchange, _ = h.node.Rejoin(now, h.peer.Addr, h.peer.Name)
}

// ping pings some members with the given status. It starts at a random one, because most failed
// members may be down for good.
func (h *handover) ping(now time.Time, status eventbus.Status) {
	members := h.table.List()
	first, pinged := h.env.Rand().IntN(len(members)), 0
	for i := 0; i < len(members) && pinged < handoverPingsMax; i++ {
		if m := members[(first+i)%len(members)]; m.Status == status {
			h.gossip.Ping(now, m.Name, m.Addr)
			pinged++
		}
	}
}

// OnAck notes that the named member has acked a ping.
func (l *Leaver) OnAck(now time.Time, name string) {
	h := &l.handover
	if (l.step != leaveIntentQueued && l.step != flushing) || !h.isActive || h.peer != nil {
		return
	}
	m := h.table.Member(name)
	// A member that is leaving would not pass the events on.
	if m.Status != eventbus.StatusAlive && m.Status != eventbus.StatusFailed {
		return
	}
	h.peer, h.hasAck = m, true
}

// EventsFor returns the events for the push/pull x, or nil if it does not belong to the handover.
func (l *Leaver) EventsFor(now time.Time, x swim.Exchange) (encoded []byte) {
	h := &l.handover
	if x == h.exchange && h.events.NeedsHandover() {
		encoded, h.end = h.events.AppendHandover(now, nil)
	}
	return encoded
}

// OnExchange handles the result of a push/pull, and reports whether it belongs to the handover.
func (l *Leaver) OnExchange(e *swim.Event) bool {
	h := &l.handover
	if e.Exchange != h.exchange {
		return false
	}
	switch {
	case e.Err != nil:
		h.peer = nil // another member may accept streams
	case h.end != 0: // otherwise another push/pull has replaced this one
		h.events.OnHandedOver(h.end)
	}
	h.exchange, h.end = 0, 0
	return true
}
