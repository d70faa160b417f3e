package repair_test

import (
	"strings"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim"
)

func TestComparisonFallsBackToAPushPull(t *testing.T) {
	for _, tt := range []struct {
		what  string
		reply []byte
		err   error

		counters, effects string
	}{
		{"ranges", swim.AppendState(nil, new(swim.State)), nil, "Repairs", "request @1"},
		{"empty reply", nil, nil, "Repairs×2", "request @1, push/pull m1"},
		{"malformed reply", []byte{1}, nil, "Repairs", "request @1, log dropped"},
		{"failure", nil, errRefused, "Repairs", "request @1"},
	} {
		s := newScene(2)
		s.ack(1, otherMembers)
		s.ack(1, otherMembers)
		testutil.Want(t, "timers are armed", s.Env.Changed(), true)
		s.finish(tt.reply, tt.err)
		testutil.Want(t, tt.what+": counters", s.Counted(), tt.counters)
		testutil.Want(t, tt.what+": effects", s.Did(), tt.effects)
		s.ack(1, otherMembers)
		testutil.Want(t, tt.what+": repeated immediately", s.Did() != "", tt.err != nil)
	}
	s := newScene(2)
	s.Node.Absent = true
	s.ack(1, otherMembers)
	s.ack(1, otherMembers)
	testutil.Want(t, "after an absence", s.Did(), "push/pull m1")
	s.Node.Absent = false
	for _, want := range []string{"request @1", "push/pull m1"} {
		s.Wait(time.Minute)
		s.ack(1, otherMembers)
		testutil.Want(t, "until a comparison is open", s.Did(), want)
	}
}

func TestComparisonIsAnsweredWithTheRangesThatDiffer(t *testing.T) {
	request := func(from, to string, sums int) []byte {
		return wire.AppendCompare(nil, &wire.CompareRequest{From: from, Node: to, Sums: []byte(strings.Repeat("x", sums))})
	}
	const emptyReply = -1
	for _, tt := range []struct {
		what    string
		members int
		before  func(scene)
		request []byte
		listed  int // members in the reply
		effects string
	}{
		{"mutual", 3, nil, request("m1", "m0", 8), 3, "reply, request @1"},
		{"in turn", 3, nil, request("", "m0", 8), 3, "reply"},
		{"from itself", 3, nil, request("m0", "m0", 8), 3, "reply"},
		{"from a failed member", 3, func(s scene) { s.Depart(1, false) }, request("m1", "m0", 8), 3, "reply, request @1"},
		{"from a left member", 3, func(s scene) { s.Depart(1, true) }, request("m1", "m0", 8), 3, "reply"},
		{"equal", 3, nil, wire.AppendCompare(nil, &wire.CompareRequest{Node: "m0", Sums: make([]byte, 8)}), 0, "reply"},
		{"later leave", 3, func(s scene) { s.Depart(1, true); s.Table.OnLeaveIntent(0, 5, "m1", false) },
			wire.AppendCompare(nil, &wire.CompareRequest{Node: "m0", Intent: 4, Sums: make([]byte, 8)}), 3, "reply"},
		{"known leave", 3, func(s scene) { s.Depart(1, true); s.Table.OnLeaveIntent(0, 5, "m1", false) },
			wire.AppendCompare(nil, &wire.CompareRequest{Node: "m0", Intent: 5, Sums: make([]byte, 8)}), 0, "reply"},
		{"for another member", 3, nil, request("m1", "m2", 8), emptyReply, "reply"},
		{"without sums", 3, nil, request("m1", "m0", 7), emptyReply, "reply"},
		{"unknown sender", 3, nil, request("m9", "m0", 8), emptyReply, "reply"},
		{"after an absence", 3, func(s scene) { s.Node.Absent = true }, request("m1", "m0", 8), emptyReply, "reply"},
		{"during a transfer", 3, func(s scene) { s.Node.Transferring = true }, request("m9", "m0", 8), 0, "reply"},
		{"too many in the detector", 513, func(s scene) { s.Depart(2, true); s.Table.OnLeaveIntent(0, 5, "m2", true) }, request("m1", "m0", 8), emptyReply, "reply"},
		{"too many statuses", 513, func(s scene) { delete(s.Node.Members, "m2") }, request("m1", "m0", 8), emptyReply, "reply"},
		{"too many ranges", 3, nil, request("m1", "m0", 8*wire.RangesMax+1), emptyReply, "log dropped"},
	} {
		s := newScene(tt.members)
		if tt.before != nil {
			tt.before(s)
		}
		s.Forget()
		testutil.Want(t, tt.what+": replied", s.rp.OnRequest(s.Now, 1, tt.request), tt.what != "too many ranges")
		s.run(time.Second)
		members := emptyReply
		if state, err := swim.DecodeState(s.Reply); err == nil {
			members = len(state.Members)
		}
		testutil.Want(t, tt.what+": members in the reply", members, tt.listed)
		testutil.Want(t, tt.what+": effects", s.Did(), tt.effects)
		if tt.what == "mutual" {
			q, _ := wire.DecodeCompare(s.Node.Sent)
			testutil.Want(t, "comparison in turn: From", q.From, "")
			testutil.Want(t, "comparison in turn: Node", q.Node, "m1")
			testutil.Want(t, "comparison in turn: bytes of sums", len(q.Sums), 8)
			testutil.Want(t, "timers are armed", s.Env.Changed(), true)
			s.rp.OnRequest(s.Now, 1, tt.request)
			testutil.Want(t, "another one meanwhile", s.rp.Deadline(), env.Never)
			s.finish(nil, nil)
			testutil.Want(t, "after its empty reply", s.Did(), "reply")
		}
	}
}

func TestRangesGrowWithTheClusterUpToALimit(t *testing.T) {
	for members, ranges := range map[int]int{20: 3, 2100: wire.RangesMax} {
		s := newScene(members)
		s.ack(1, otherMembers)
		s.ack(1, otherMembers)
		q, _ := wire.DecodeCompare(s.Node.Sent)
		testutil.Want(t, "sender", q.From, "m0")
		testutil.Want(t, "ranges", len(q.Sums)/8, ranges)
	}
}

func TestRemovedMemberIsNotComparedInTurn(t *testing.T) {
	s := newScene(2)
	s.rp.OnRequest(s.Now, 1, wire.AppendCompare(nil, &wire.CompareRequest{From: "m1", Node: "m0", Sums: make([]byte, 8)}))
	delete(s.Node.Members, "m1")
	s.run(time.Second)
	testutil.Want(t, "effects", s.Did(), "reply")
}

func TestComparisonInTurnFindsAMissedIntent(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	peer.Table.OnJoinIntent(0, 5, "m1")
	s.rp.OnRequest(s.Now, 1, wire.AppendCompare(nil, &wire.CompareRequest{From: "m1", Node: "m0", Sums: make([]byte, 8)}))
	s.run(time.Second)
	q, _ := wire.DecodeCompare(s.Node.Sent)
	q.Node = "m0" // the name of the peer in its own scene
	s.Node.Sent = wire.AppendCompare(nil, &q)
	e := &swim.Event{Exchange: s.Node.Exchange + 2, Payload: peer.replyTo(s)}
	testutil.Want(t, "another exchange is accepted", s.rp.FinishComparison(s.Now, e), false)
	e.Exchange = s.Node.Exchange
	s.rp.FinishComparison(s.Now, e)
	state := s.rp.Fire(s.Now)
	testutil.Want(t, "the reply has both members", state != nil && len(state.Members) == 2, true)
}

func TestSecondRepairBeginsWithAComparisonAgain(t *testing.T) {
	s := newScene(2)
	s.ack(1, otherMembers)
	for range 2 {
		s.ack(1, otherMembers)
		s.finish(nil, nil)
		testutil.Want(t, "effects", s.Did(), "request @1, push/pull m1")
		s.Wait(time.Minute)
	}
}

// The peer has missed the join intents of some members.
func TestReplyToAComparisonHasEachDifferenceAndTheClocks(t *testing.T) {
	s, peer := newScene(40), newScene(40)
	changed := []string{"m3", "m17", "m28", "m39"}
	for _, name := range changed {
		s.Table.OnJoinIntent(0, 5, name)
	}
	s.receive(7)
	s.Forget()
	q := wire.CompareRequest{Node: "m0", Sums: make([]byte, 8*64)}
	s.rp.OnRequest(s.Now, 5, wire.AppendCompare(nil, &q))
	e := s.Env.Next().Wire
	testutil.Want(t, "exchange", e.Exchange, 5)
	ack, err := swim.DecodeAck(e.Body)
	testutil.Require(t, err)
	reply, err := swim.DecodeState(ack.Payload)
	testutil.Require(t, err)
	testutil.Want(t, "the reply omits equal ranges", len(reply.Members) < 20, true)
	peer.rp.MergeStatuses(peer.Now, reply.User, false)
	for _, name := range changed {
		testutil.Want(t, "time of "+name, peer.Table.LTime(name), 5)
	}
	testutil.Want(t, "clocks", peer.rp.Clocks(), s.rp.Clocks())
}

func TestComparisonCarriesTheLatestIntentLikeADigest(t *testing.T) {
	s := newScene(2)
	s.Table.FollowClock(9)
	s.rp.NoteIntent(7)
	s.rp.NoteIntent(5)
	s.ack(1, otherMembers)
	s.ack(1, otherMembers)
	q, err := wire.DecodeCompare(s.Node.Sent)
	testutil.Require(t, err)
	testutil.Want(t, "in the comparison", q.Intent, 7)
	s.Env.SetPlainAcks(3)
	d, _ := wire.DecodeDigest(s.rp.AppendDigest(nil, s.rp.AppendRequest(nil)))
	testutil.Want(t, "in the digest", d.Intent, 7)
	testutil.Want(t, "acks with plain members", d.Plain, 3)
}
