package schedule

import (
	"serf/swim/internal/env"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

// Timer keeps the timer of push/pulls armed according to its plan.
type Timer struct {
	env       *env.Env
	blocked   bool  // see Block
	blockedAt int64 // the deadline meanwhile
	plan
}

// NewTimer returns the timer of a node that has had no push/pull yet.
func NewTimer(cfg Config, e *env.Env, t *table.Table) Timer {
	return Timer{env: e, plan: newPlan(t, e.Rand(), cfg)}
}

// Arm arms the first periodic push/pull if there are other members.
func (t *Timer) Arm() {
	if t.env.Timers.Armed(timer.PushPull) || t.blocked || t.cfg.Interval == 0 || t.table.Others() == 0 {
		return
	}
	t.env.Timers.Arm(timer.PushPull, t.env.Now()+t.firstDelay())
}

// ArmNext arms the periodic push/pull after the one that is due.
func (t *Timer) ArmNext() { t.env.Timers.Arm(timer.PushPull, t.env.Now()+t.nextDelay()) }

// Request schedules early push/pulls, unless peers send digests.
func (t *Timer) Request(count int) {
	if t.request(count) {
		t.Expedite()
	}
}

// Expedite moves the next push/pull forward if early ones are scheduled.
func (t *Timer) Expedite() {
	if !t.blocked {
		t.env.Timers.Arm(timer.PushPull, t.advance(t.env.Now(), t.env.Timers.At(timer.PushPull)))
	}
}

// Block stops the timer, because the last push/pull waits until the driver can send.
func (t *Timer) Block() {
	t.blocked, t.blockedAt = true, t.env.Timers.At(timer.PushPull)
	t.env.Timers.Disarm(timer.PushPull)
}

// Unblock undoes Block, if it was called.
func (t *Timer) Unblock() {
	if t.blocked {
		t.blocked = false
		t.env.Timers.Arm(timer.PushPull, max(t.env.Now(), t.blockedAt))
	}
}
