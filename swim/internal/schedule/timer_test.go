package schedule_test

import (
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/timer"
)

func TestBlockedTimerKeepsItsDeadline(t *testing.T) {
	p := parttest.New(3)
	p.Schedule.ArmNext()
	p.Schedule.Block()
	p.Schedule.Request(1)
	p.Schedule.Arm()
	testutil.Want(t, "armed while blocked", p.Env.Timers.Armed(timer.PushPull), false)
	p.Schedule.Unblock()
	testutil.Want(t, "deadline", p.Env.Timers.At(timer.PushPull), int64(time.Minute))
	p.Schedule.Expedite()
	testutil.Want(t, "the request has moved it forward", p.Env.Timers.At(timer.PushPull) <= int64(2*time.Second), true)
}
