package repair_test

import (
	"fmt"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim"
)

func TestOnlyAWhollyEqualDigestReplacesAPushPull(t *testing.T) {
	for what, change := range map[string]func(*wire.Digest){
		"members": otherMembers, "events": otherEvents, "intent": func(d *wire.Digest) { d.Intent = 1 },
		"failed members": func(d *wire.Digest) { d.Failed++ }, "peer without a push/pull": func(d *wire.Digest) { d.Clocks = wire.Clocks{} },
	} {
		s := newScene(3)
		s.Depart(2, false)
		s.rp.Observe()
		s.ack(1)
		testutil.Want(t, "equal", s.Did(), "equal")
		s.ack(1, change)
		testutil.Want(t, what+" differ", len(s.Times("equal")), 0)
		s.Wait(time.Hour)
		s.ack(1, change)
		testutil.Want(t, what+" differ for long", len(s.Times("equal")) == 1, what == "failed members")
	}
	s := newScene(2)
	s.ack(1, func(d *wire.Digest) { d.Intent = 99 })
	testutil.Want(t, "intent from the future", s.Did(), "equal")
	s = newScene(2, func(c *env.Settings) { c.ApplicationState = true })
	s.ack(1)
	testutil.Want(t, "with application state", s.Did(), "")
}

func TestClusterCountsAsMixedForThirtyAcks(t *testing.T) {
	s := newScene(2)
	untilRepaired := func() (acks int) {
		for ; acks < 100 && (acks == 0 || !s.Node.IsRepaired); acks++ {
			s.ack(1)
		}
		return acks
	}
	testutil.Want(t, "at the start", untilRepaired(), 1)
	s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: "m1"}})
	testutil.Want(t, "repaired after a plain ack", s.Node.IsRepaired, false)
	testutil.Want(t, "after a plain ack", untilRepaired(), 30)
	s.ack(1, func(d *wire.Digest) { d.Plain = 1000 })
	testutil.Want(t, "after the report of a peer", untilRepaired(), 29)
	for range 4 {
		testutil.Want(t, "mixed after few failures", s.Env.HasPlainMembers(), false)
		s.rp.OnPushPullFailed(s.Now, &swim.Event{Err: errRefused})
	}
	testutil.Want(t, "after four failures", untilRepaired(), 30)
	s = newUnsynced(2)
	testutil.Want(t, "before the first push/pull", untilRepaired(), 100)
	s = newScene(2, func(c *env.Settings) { c.PushPullInterval = 0 })
	testutil.Want(t, "without push/pulls", untilRepaired(), 100)
	s.Did()
	s.ack(1, otherMembers)
	s.ack(1, otherMembers)
	testutil.Want(t, "repairs without push/pulls", s.Did(), "")
}

func TestDifferenceThatGossipExplainsStartsNoRepair(t *testing.T) {
	update := func(s scene) { s.Table.OnJoinIntent(s.At(), s.Table.Time(), "m1"); s.rp.Observe() }
	sum := func(sum uint64) func(*wire.Digest) { return func(d *wire.Digest) { d.Members = sum } }
	for what, first := range map[string]func(scene){
		"peer is behind": func(s scene) { old := s.rp.MemberSum(); update(s); s.ack(1, sum(old)) },
		"peer is ahead":  func(s scene) { other := newScene(2); update(other); s.ack(1, sum(other.rp.MemberSum())); update(s) },
		"intent arrives": func(s scene) {
			update(s)
			s.ack(1, func(d *wire.Digest) { d.Intent = 1 })
			s.rp.NoteIntent(1)
			s.rp.NoteIntent(0)
		},
	} {
		s := newScene(2)
		first(s)
		s.ack(1, otherMembers)
		testutil.Want(t, what, len(s.Times("request")), 0)
		s.ack(1, otherMembers)
		testutil.Want(t, what+", and the next difference lasts", len(s.Times("request")), 1)
	}
	s := newScene(2)
	update(s)
	s.rp.NoteIntent(99) // rejected
	for range 4 {
		s.ack(1, func(d *wire.Digest) { d.Intent = 1 })
		s.finish(swim.AppendState(nil, new(swim.State)), nil)
		s.Wait(time.Minute)
	}
	testutil.Want(t, "repairs of a missed intent", s.Env.Stats.Repairs, 1)
}

func TestDigestCoversOnlyEventsThatBothSidesStore(t *testing.T) {
	s := newScene(2, func(c *env.Settings) { c.User.Window = 10 })
	s.receive(99)
	type span struct{ from, to uint64 }
	for request, want := range map[span]span{
		{0, 100}: {90, 100}, {95, 100}: {95, 100}, {0, 50}: {90, 90},
	} {
		b := wire.AppendDigestRequest(nil, request.from, request.to)
		d, _ := wire.DecodeDigest(s.rp.AppendDigest(nil, b))
		testutil.Want(t, fmt.Sprint("range for ", request), span{d.From, d.To}, want)
	}
	requested := func() span {
		from, to, ok := wire.DecodeDigestRequest(s.rp.AppendRequest(nil))
		testutil.Want(t, "request is valid", ok, true)
		return span{from, to}
	}
	testutil.Want(t, "request before an ack", requested(), span{from: 90, to: 90})
	s.ack(1, otherEvents, func(d *wire.Digest) { d.From = 0 })
	testutil.Want(t, "fetches for an earlier range", len(s.Times("request")), 0)
	testutil.Want(t, "request after an ack", requested(), span{from: 90, to: 100})
}

func TestMemberWithoutAPushPullDiffersAndHasNoClocks(t *testing.T) {
	s := newUnsynced(2)
	d, _ := wire.DecodeDigest(s.rp.AppendDigest(nil, s.rp.AppendRequest(nil)))
	testutil.Want(t, "clocks in the digest", d.Clocks, wire.Clocks{})
	testutil.Want(t, "members differ", d.Members != newScene(2).rp.MemberSum(), true)
	for range 2 {
		s.ack(1, otherMembers, func(d *wire.Digest) { d.Clocks.Member = 9 })
	}
	testutil.Want(t, "repair", s.Did(), "push/pull m1")
	testutil.Want(t, "clock", s.Table.Time(), 1)
}

func TestLocalChangesDoNotHideALastingDifference(t *testing.T) {
	s := newScene(2)
	s.ack(1, otherMembers)
	s.Table.OnJoinIntent(s.At(), s.Table.Time(), "m1")
	s.rp.Observe()
	s.ack(1, otherMembers)
	testutil.Want(t, "repair", s.Did(), "request @1")
}

func TestPeerThatStaysBehindIsRepaired(t *testing.T) {
	s, old := newScene(2), uint64(0)
	for range 2 {
		old = s.rp.MemberSum()
		s.Table.OnJoinIntent(s.At(), s.Table.Time(), "m1")
		s.rp.Observe()
	}
	for _, want := range []string{"", "", "request @1"} {
		s.ack(1, func(d *wire.Digest) { d.Members = old })
		testutil.Want(t, "effects", s.Did(), want)
	}
}

func TestOnlyTheLatestChangesExplainADifference(t *testing.T) {
	for changes, want := range map[int]int{1: 0, 20: 1} {
		s := newScene(2)
		old := s.rp.MemberSum()
		for i := range 20 {
			if i < changes {
				s.Table.OnJoinIntent(s.At(), s.Table.Time(), "m1")
			}
			s.rp.Observe()
		}
		for range 2 {
			s.ack(1, func(d *wire.Digest) { d.Members = old })
		}
		testutil.Want(t, fmt.Sprint("repairs after ", changes, " changes"), len(s.Times("request")), want)
	}
}
