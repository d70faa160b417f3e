package swim

import (
	"time"

	"serf/swim/internal/timer"
)

// Timer is the purpose of a deadline.
type Timer uint8

// Timers, in the order in which they fire if they are due at the same time. Those before
// timer.Singles exist once; the others, from TimerProxied on, once for each key.
const (
	TimerNone      Timer = iota
	TimerProbeLate       // the direct ping of the open probe was not acked in time
	TimerProbeEnd        // the window of the open probe has ended
	TimerProbe           // start the next probe
	TimerGossip
	TimerPushPull
	TimerReap
	TimerProxied   // a proxied ping was not acked in time
	TimerPing      // an own ping was not acked in time
	TimerSuspicion // a suspect did not refute in time
)

var timerNames = [...]string{
	TimerNone: "none", TimerProbeLate: "probe late", TimerProbeEnd: "probe end", TimerProbe: "probe",
	TimerGossip: "gossip", TimerPushPull: "push/pull", TimerReap: "reap",
	TimerProxied: "proxied ping", TimerPing: "ping", TimerSuspicion: "suspicion",
}

// String returns the name of t.
func (t Timer) String() string {
	if int(t) < len(timerNames) {
		return timerNames[t]
	}
	return "unknown"
}

// HandleDeadline fires all timers that are due. Calls without a due timer have no effect.
func (n *Node) HandleDeadline(now time.Time) {
	t := n.beginInput(now)
	for n.timers.Due() <= t {
		n.fire(n.timers.Pop())
	}
	n.endInput()
}

// fire runs the action of a timer that is already stopped.
func (n *Node) fire(kind Timer, key uint32) {
	switch kind {
	case TimerProbe:
		n.probes.fireProbe()
	case TimerProbeLate:
		n.probes.fireProbeLate()
	case TimerProbeEnd:
		n.probes.fireProbeEnd()
	case TimerGossip:
		n.send.fireGossip()
	case TimerPushPull:
		n.sync.firePushPull()
	case TimerReap:
		n.judge.reap()
	case TimerProxied:
		n.pings.fireProxied(key)
	case TimerPing:
		n.pings.firePing(key)
	case TimerSuspicion:
		n.judge.fireSuspicion(key)
	}
	n.noteBlocked(kind)
}

// NextDeadline returns when HandleDeadline must be called next, and the timer that is due first. It
// returns the zero time if no timer is armed.
func (n *Node) NextDeadline() (at time.Time, why Timer) {
	t, why := n.timers.Next()
	if t == timer.Never {
		return time.Time{}, TimerNone
	}
	return n.clock.At(t), why
}

// NextDeadlineOffset returns the next deadline as the time since New, or math.MaxInt64 if no timer
// is armed. It is faster than NextDeadline.
func (n *Node) NextDeadlineOffset() time.Duration { return time.Duration(n.timers.Due()) }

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
	if was.gossip && n.cfg.Variant.GossipTicks && n.gossip.HasBroadcasts() && n.HasGossipTarget() {
		n.timers.Disarm(TimerGossip)
		n.send.fireGossip()
	}
	if was.pushPull {
		n.timers.Arm(TimerPushPull, max(n.now, was.pushPullAt))
	}
	if p := &n.probes.current; was.probe && p.open {
		n.timers.Arm(TimerProbeEnd, max(n.now, p.end))
		if !p.late {
			n.timers.Arm(TimerProbeLate, max(n.now, min(p.end, n.now+n.probes.probeTimeout())))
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
			n.timers.Disarm(TimerProbeLate)
			n.timers.Disarm(TimerProbeEnd)
		}
	case TimerGossip:
		n.blocked.gossip = true
	case TimerPushPull:
		n.blocked.pushPull = true
		n.blocked.pushPullAt = n.timers.At(TimerPushPull)
		n.timers.Disarm(TimerPushPull)
	}
}

// ClockBase converts times to nanoseconds since a start time.
type ClockBase struct {
	unix  int64 // start in Unix nanoseconds
	wall  bool  // start has no monotonic clock reading
	start time.Time
}

// NewClockBase returns a ClockBase that starts at start.
func NewClockBase(start time.Time) ClockBase {
	return ClockBase{start.UnixNano(), start == start.Round(0), start}
}

// Since returns the time since the start, like now.Sub. For the times of a simulation, which have
// no monotonic clock reading, it is ten times as fast.
func (e *ClockBase) Since(now time.Time) int64 {
	if e.wall {
		return now.UnixNano() - e.unix
	}
	return int64(now.Sub(e.start))
}

// Suspended returns by how much the wall clock has advanced more than the monotonic clock since the
// start, because the host was suspended or its clock was set. It is 0 without a monotonic clock.
func (e *ClockBase) Suspended(now time.Time) time.Duration {
	if e.wall {
		return 0
	}
	return time.Duration(now.UnixNano()-e.unix) - now.Sub(e.start)
}

// At returns the time t nanoseconds after the start.
func (e *ClockBase) At(t int64) time.Time { return e.start.Add(time.Duration(t)) }
