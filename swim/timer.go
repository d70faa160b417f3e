package swim

import (
	"time"

	"serf/swim/internal/env"
	"serf/swim/internal/timer"
)

// Timer is the purpose of a deadline.
type Timer = timer.Kind

// The kinds of timers. [serf/swim/internal/timer] describes them.
const (
	TimerNone      = timer.None
	TimerProbeLate = timer.ProbeLate
	TimerProbeEnd  = timer.ProbeEnd
	TimerProbe     = timer.Probe
	TimerGossip    = timer.Gossip
	TimerPushPull  = timer.PushPull
	TimerReap      = timer.Reap
	TimerProxied   = timer.Proxied
	TimerPing      = timer.Ping
	TimerSuspicion = timer.Suspicion
)

// HandleDeadline fires all timers that are due. Calls without a due timer have no effect.
func (n *Node) HandleDeadline(now time.Time) {
	t := n.beginInput(now)
	for n.env.Timers.Due() <= t {
		n.fire(n.env.Timers.Pop())
	}
	n.endInput()
}

// fire runs the action of a timer that is already stopped.
func (n *Node) fire(kind Timer, key uint32) {
	switch kind {
	case TimerProbe:
		n.probes.Fire()
	case TimerProbeLate:
		n.probes.FireLate()
	case TimerProbeEnd:
		n.probes.FireEnd()
	case TimerGossip:
		n.send.Fire()
	case TimerPushPull:
		n.sync.Fire()
	case TimerReap:
		n.judge.Reap()
	case TimerProxied:
		n.pings.FireProxied(key)
	case TimerPing:
		n.pings.Fire(key)
	case TimerSuspicion:
		n.judge.Fire(key)
	}
	if n.env.IsBlocked() {
		n.block(kind)
	}
}

// NextDeadline returns when HandleDeadline must be called next, and the timer that is due first. It
// returns the zero time if no timer is armed.
func (n *Node) NextDeadline() (at time.Time, why Timer) {
	t, why := n.env.Timers.Next()
	if t == timer.Never {
		return time.Time{}, TimerNone
	}
	return n.env.Time(t), why
}

// NextDeadlineOffset returns the next deadline as the time since New, or math.MaxInt64 if no timer
// is armed. It is faster than NextDeadline.
func (n *Node) NextDeadlineOffset() time.Duration { return time.Duration(n.env.Timers.Due()) }

// SetBlocked simulates a driver that cannot send, until it is called with false. The node then
// behaves like a process in which each activity waits for its own write: a probe, a gossip round
// and a push/pull stop at their first message, while other timers continue. The window of a waiting
// probe also continues, and its result follows when sending is possible again. With
// Variant.GossipTicks, the next gossip round starts immediately then, because its tick has passed.
func (n *Node) SetBlocked(now time.Time, on bool) {
	n.beginInput(now)
	defer n.endInput()
	if n.env.SetBlocked(on); !on {
		n.send.Unblock()
		n.schedule.Unblock()
		n.probes.Unblock()
	}
}

// block stops an activity after its timer has fired, because its messages cannot be sent.
func (n *Node) block(kind Timer) {
	switch kind {
	case TimerProbe, TimerProbeLate:
		n.probes.Block()
	case TimerGossip:
		n.send.Block()
	case TimerPushPull:
		n.schedule.Block()
	}
}

// ClockBase converts times to nanoseconds since a start time.
type ClockBase = env.ClockBase

// NewClockBase returns a ClockBase that starts at start.
func NewClockBase(start time.Time) ClockBase { return env.NewClockBase(start) }
