package schedule_test

import (
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/table"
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

func TestAckIdentifiesOnlyAnAliveMemberAtItsAddress(t *testing.T) {
	for what, change := range map[string]func(*parttest.Parts){
		"moved": func(p *parttest.Parts) {
			p.Table.Put(&table.Info{Name: "m1", Addr: parttest.Info(9).Addr}, table.Alive, 2)
		},
		"suspect": func(p *parttest.Parts) { p.Judge.Suspect(1, 1) },
		"late":    func(p *parttest.Parts) { p.Wait(1) },
	} {
		p := parttest.New(3)
		p.Schedule.NoteAck(0, 1, p.Table.InfoOf(1), true)
		testutil.Want(t, "identified", p.Schedule.Identified(0), p.Table.InfoOf(1))
		change(p)
		testutil.Want(t, what, p.Schedule.Identified(p.Env.Now()), nil)
	}
}

func TestPeriodsVaryOnlyWithDigests(t *testing.T) {
	for _, digest := range []bool{false, true} {
		p := parttest.New(3)
		p.Schedule.NoteAck(0, 1, p.Table.InfoOf(1), digest)
		p.Schedule.ArmNext()
		testutil.Want(t, "exact period", p.Env.Timers.At(timer.PushPull) == p.Schedule.Period(), !digest)
	}
	for _, established := range []bool{false, true} {
		p, late := parttest.New(100, func(c *parttest.Config) { c.Schedule.Established = established }), false
		for range 20 {
			p.Schedule.Arm()
			late = late || p.Env.Timers.Due() > int64(time.Minute)
			p.Env.Timers.Pop()
		}
		testutil.Want(t, "first push/pull may follow after an interval", late, established)
	}
}
