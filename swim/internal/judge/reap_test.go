package judge_test

import (
	"testing"
	"time"

	"serf/sim/testutil"
	"serf/swim/internal/parttest"
	"serf/swim/internal/timer"
)

func TestReapTimerRunsOnlyWithoutProbes(t *testing.T) {
	s := newScene(t, 3, func(c *parttest.Config) { c.Judge.GossipToTheDeadTime = 0 })
	armed := func(when string, want bool) {
		t.Helper()
		s.Judge.ArmReap()
		testutil.Want(t, when, s.Env.Timers.Armed(timer.Reap), want)
	}
	s.dead(1, 1, 1, 1)
	armed("with another member", false)
	s.dead(2, 1, 2, 2)
	armed("alone", true)
	s.Run(500 * ms)
	armed("again", true)
	s.Run(time.Second)
	testutil.WantList(t, "reaped: reaped m1", s.Times("reaped m1", begin), time.Second)
	testutil.Want(t, "reaped: Reaped", s.Env.Stats.Reaped, 2)
	armed("without departed members", false)
	s.Env.Leave()
	s.Judge.Depart(0, 1)
	armed("after the own leave", false)
	s.alive(3, 1, 3)
	s.dead(3, 1, 3, 3)
	armed("after the own leave and another", true)
	s.Run(2 * time.Second)
	testutil.Want(t, "members", s.Table.Len(), 1)
}

func TestFullTableIsSearchedOncePerSecond(t *testing.T) {
	s := newScene(t, 3, func(c *parttest.Config) { c.Judge.MembersMax, c.Judge.GossipToTheDeadTime = 3, 100*ms })
	s.dead(1, 1, 1, 1)
	for _, step := range []string{"AliveTableFull", "AliveTableFull", "AliveApplied Reaped"} {
		s.forget()
		s.alive(7, 1, 7)
		testutil.Want(t, "counters", s.Counted(), step)
		s.Wait(600 * ms)
	}
}
