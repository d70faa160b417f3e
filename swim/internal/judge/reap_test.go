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

// m1 has failed twice, m2 has returned, m3 has left, m4 has failed, and m5 has failed later.
func TestSweepJudgesEachMemberByItsLastDeparture(t *testing.T) {
	s := newScene(t, 6, unverified)
	for member, from := range []uint32{5, 5, 3, 5} {
		s.dead(uint32(1+member), 1, from, from)
	}
	s.alive(1, 2, 1)
	s.alive(2, 2, 2)
	testutil.Want(t, "departed members", s.Peers.Departed.Len(), 2)
	s.Wait(20 * time.Second)
	s.dead(1, 2, 2, 2)
	s.dead(5, 1, 2, 2)
	for _, want := range []string{"reaped m3, reaped m4", "reaped m1, reaped m5"} {
		s.forget()
		s.Wait(20 * time.Second)
		s.Judge.Reap()
		testutil.Want(t, "effects", s.Did(), want)
	}
}

// The new member gets the index of the reaped one.
func TestNewMemberDoesNotInheritThePathsOfAReapedOne(t *testing.T) {
	s := newScene(t, 3)
	s.Peers.Ports.NoteRefusing(1)
	s.Peers.Contacts.NoteAlias(1, s.Table.InfoOf(1), parttest.Info(8).Addr.Addr())
	s.reaped(1, 1)
	testutil.Require(t, s.Peers.Contacts.Check())
	s.alive(7, 1, 7)
	testutil.Want(t, "name", s.Table.Name(1), "m7")
	testutil.Want(t, "refuses streams", s.Peers.Ports.IsRefusing(1), false)
	testutil.Want(t, "has departed", s.Peers.Departed.Has(1), false)
}
