package leave_test

import (
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
)

func TestMembersThatStayLeavingAreReminded(t *testing.T) {
	s := newScene(21)
	s.Table.OnLeaveIntent(0, 5, "m1", false)
	s.run(time.Second)
	for i := 2; i <= 20; i++ {
		s.Table.OnLeaveIntent(s.At(), 6, parttest.Name(i), false)
	}
	s.run(6 * time.Second)
	m, _ := wire.DecodeLeave(s.Node.Sent)
	s.wantTimes(t, "packet", 6*time.Second)
	testutil.Want(t, "first reminder", m, wire.LeaveIntent{LTime: 7, Node: "m1"})
	s.Did()
	s.run(6 * time.Second)
	testutil.Want(t, "second reminders", len(s.Times("packet")), 16)
	s.Did()
	s.Env.SetState(env.Leaving)
	s.run(time.Minute)
	testutil.Want(t, "reminders of a leaving member", s.Did(), "")
	testutil.Want(t, "deadline", s.l.Deadline(), env.Never)
}

func TestSecondLeaveOfAMemberGetsItsOwnTime(t *testing.T) {
	s := newScene(2)
	s.Table.OnLeaveIntent(0, 5, "m1", false)
	s.run(time.Second)
	s.Table.OnJoinIntent(s.At(), 6, "m1")
	s.run(time.Second)
	testutil.Want(t, "deadline after the refutation", s.l.Deadline(), env.Never)
	s.Table.OnLeaveIntent(s.At(), 7, "m1", false)
	s.run(7 * time.Second)
	s.wantTimes(t, "packet", 8*time.Second)
}
