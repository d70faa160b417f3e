package roster_test

import (
	"cmp"
	"net/netip"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/sim/testutil"
	"serf/swim"
)

func TestSecondFailureInheritsNothingFromTheFirst(t *testing.T) {
	s := newScene(2)
	s.Depart(1, false)
	s.Table.MarkReassigned("m1", parttest.Addr(1))
	s.run(50 * time.Minute)
	s.Join(1, 1)
	s.run(0)
	testutil.Want(t, "deadline after the return", s.Table.Deadline(), env.Never)
	s.Depart(1, false)
	testutil.Want(t, "reassigned", s.Table.IsReassigned("m1", parttest.Addr(1)), false)
	s.run(59 * time.Minute)
	testutil.Want(t, "before its timeout", s.listed(), "alive failed")
	s.run(2 * time.Minute)
	testutil.Want(t, "after its timeout", s.listed(), "alive")
}

func TestOnlyTheLatestFailureDecidesAboutAFlap(t *testing.T) {
	s := newScene(2)
	for _, down := range []time.Duration{time.Second, 2 * time.Minute, time.Second} {
		s.Depart(1, false)
		s.Wait(down)
		s.Join(1, 1)
	}
	testutil.Want(t, "flaps", s.Env.Stats.Flaps, 2)
}

// The new member gets the number of the removed one.
func TestNewMemberInheritsNothingFromARemovedOne(t *testing.T) {
	s := newScene(2)
	id, _ := s.Table.ID("m1")
	s.Depart(1, false)
	s.Table.MarkReassigned("m1", parttest.Addr(1))
	generation := s.Table.Generation()
	s.leave(9, "m1", true)
	testutil.Want(t, "members", s.Table.Len(), 1)
	s.Join(2, 1)
	reused, _ := s.Table.ID("m2")
	testutil.Want(t, "number", reused, id)
	testutil.Want(t, "changes since the failure", s.Table.Generation()-generation, 3)
	testutil.Want(t, "reassigned", s.Table.IsReassigned("m2", parttest.Addr(1)), false)
	fresh := newScene(1)
	fresh.Join(2, 1)
	testutil.Want(t, "time", s.Table.LTime("m2"), 0)
	got, _ := s.Table.Sums()
	want, _ := fresh.Table.Sums()
	testutil.Want(t, "sum", got, want)
}

func TestSecondLeaveCountsFromItsOwnStart(t *testing.T) {
	s := newScene(4)
	for i := 1; i <= 3; i++ {
		s.leave(2, parttest.Name(i), false)
	}
	s.join(3, "m2")
	s.Wait(time.Minute)
	s.leave(4, "m2", false)
	testutil.WantList(t, "leaving for long", s.Table.LeavingSince(s.At()-1), s.Table.Member("m1"), s.Table.Member("m3"))
}

func TestSecondPruneHasItsOwnDeadline(t *testing.T) {
	s := newScene(3)
	s.leave(2, "m1", true)
	s.leave(2, "m2", true)
	s.join(3, "m1")
	s.Wait(3 * time.Second)
	s.leave(4, "m1", true)
	s.Depart(1, true)
	s.Depart(2, true)
	s.run(5 * time.Second)
	testutil.Want(t, "after the deadline of the first prunes", s.listed(), "alive left")
	s.run(time.Second)
	testutil.Want(t, "after that of the second", s.listed(), "alive")
}

func TestEachStoredIntentExpiresByItsOwnAge(t *testing.T) {
	s := newScene(1)
	s.join(2, "old")
	s.leave(2, "renewed", false)
	s.run(45 * time.Second)
	s.join(3, "joined")
	s.leave(3, "renewed", false)
	s.merge("listed", 3, true)
	s.run(45 * time.Second)
	testutil.Want(t, "intents", s.Table.Intents(), 3)
	s.run(45 * time.Second)
	testutil.Want(t, "intents later", s.Table.Intents(), 0)
}

func TestChangesDescribeThePastOfEachMember(t *testing.T) {
	s, verdict := newScene(3), new(swim.Verdict)
	s.Table.OnDeparture(0, "m1", false, verdict)
	s.Table.OnUpdate(&swim.Info{Name: "m2", Addr: parttest.Addr(9)}, true)
	s.leave(5, "m1", false)
	s.Join(1, 8)
	changes, _ := s.Table.TakeChanges()
	type summary struct {
		typ, last    eventbus.EventType
		before, addr netip.AddrPort
		forced       bool
		verdict      *swim.Verdict
	}
	var got []summary
	for _, c := range changes {
		id, _ := s.Table.ID(c.Member.Name)
		testutil.Want(t, "number", c.ID, id)
		got = append(got, summary{c.Type, c.Last, cmp.Or(c.Before, new(eventbus.Member)).Addr, c.Member.Addr, c.Forced, c.Verdict})
	}
	testutil.WantList(t, "changes", got,
		summary{typ: eventbus.MemberFailed, last: eventbus.MemberJoin, addr: parttest.Addr(1), verdict: verdict},
		summary{typ: eventbus.MemberUpdate, last: eventbus.MemberJoin, before: parttest.Addr(2), addr: parttest.Addr(9)},
		summary{typ: eventbus.MemberLeave, last: eventbus.MemberFailed, addr: parttest.Addr(1), forced: true},
		summary{typ: eventbus.MemberJoin, last: eventbus.MemberLeave, before: parttest.Addr(1), addr: parttest.Addr(8)})
}
