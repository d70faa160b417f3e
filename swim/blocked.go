package swim

import "time"

// blockedSends is the progress of the node while its driver cannot send. Each activity waits for
// its own write.
type blockedSends struct {
	on                      bool
	probe, gossip, pushPull bool  // these activities are waiting
	pushPullAt              int64 // deadline of the next push/pull
}

// SetBlocked simulates a driver that cannot send, until it is called with false. The node then
// behaves like a process in which each activity waits for its own write: a probe, a gossip round
// and a push/pull stop at their first message, while other timers continue. The window of a waiting
// probe also continues, and its result follows when sending is possible again. With
// Variant.GossipTicks, the next gossip round starts immediately then, because its tick has passed.
func (n *Node) SetBlocked(now time.Time, on bool) {
	n.beginInput(now)
	defer n.endInput()
	if n.blocked.on == on {
		return
	}
	was := n.blocked
	n.blocked = blockedSends{on: on}
	if was.gossip && n.cfg.Variant.GossipTicks && n.hasBroadcasts() && n.HasGossipTarget() {
		n.timers.disarm(TimerGossip)
		n.fireGossip()
	}
	if was.pushPull {
		n.timers.arm(TimerPushPull, max(n.now, was.pushPullAt))
	}
	if p := &n.probes.current; was.probe && p.open {
		n.timers.arm(TimerProbeEnd, max(n.now, p.end))
		if !p.late {
			n.timers.arm(TimerProbeLate, max(n.now, min(p.end, n.now+n.probeTimeout())))
		}
	}
}

// noteBlocked stops an activity after its timer has fired, if its messages cannot be sent.
func (n *Node) noteBlocked(kind Timer) {
	if !n.blocked.on {
		return
	}
	switch p := &n.probes.current; kind {
	case TimerProbe, TimerProbeLate:
		if p.open && (!p.late || len(p.helpers) > 0 || p.stream != 0) {
			n.blocked.probe = true
			n.timers.disarm(TimerProbeLate)
			n.timers.disarm(TimerProbeEnd)
		}
	case TimerGossip:
		n.blocked.gossip = true
	case TimerPushPull:
		n.blocked.pushPull = true
		n.blocked.pushPullAt = n.timers.single[TimerPushPull]
		n.timers.disarm(TimerPushPull)
	}
}
