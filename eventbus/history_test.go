package eventbus

import (
	"fmt"
	"testing"

	"serf/sim/testutil"
)

func TestOnlyNewQueriesAreDeliveredAfterTheClockIsSetBack(t *testing.T) {
	q := newQueries(t)
	receive(t, q, received())
	receive(t, q, QueryMessage{LTime: 2})
	q.FollowPeer(1 << 40)
	q.IgnoreBefore(1 << 40)
	q.FollowPeer(5)
	q.FollowPeer(5)
	testutil.Want(t, "delivered", receive(t, q, received()).Deliver, false)
	testutil.Want(t, "delivered", receive(t, q, QueryMessage{LTime: 3}).Deliver, true)
}

func TestFullHistoryFirstForgetsQueriesFromBeforeAJump(t *testing.T) {
	const far = 1 << 40
	for what, tt := range map[string]struct{ before, peers []uint64 }{
		"forward": {before: []uint64{1, 2, 3}},
		"back":    {before: []uint64{far + 1, far + 2, far + 3}, peers: []uint64{100, 100}},
	} {
		q := newQueries(t, func(c *QueryConfig) { c.Window = 8 })
		q.bytesMax = 3 * queryNumber(0).size()
		if tt.peers != nil {
			q.FollowPeer(far)
		}
		for _, ltime := range tt.before {
			receive(t, q, QueryMessage{LTime: ltime})
		}
		for _, clock := range tt.peers {
			q.FollowPeer(clock)
		}
		for id, ltime := range []uint64{100, 101, 100} {
			testutil.Want(t, fmt.Sprint(what, ": query ", id, " is delivered"), receive(t, q, QueryMessage{LTime: ltime, ID: uint32(id)}).Deliver, true)
		}
	}
}

func TestManyQueriesOfOneTimeStayDuplicates(t *testing.T) {
	q := newQueries(t)
	for round := range 2 {
		for id := range uint32(2 * indexMin) {
			testutil.Want(t, fmt.Sprint("query ", id, " is new"), receive(t, q, QueryMessage{LTime: 1, ID: id}).Deliver, round == 0)
		}
		q.FollowPeer(1)
	}
}

func TestQueriesBeforeAJoinStayIgnoredAfterAPushPull(t *testing.T) {
	q := newQueries(t)
	q.IgnoreBefore(5)
	q.FollowPeer(6)
	testutil.Want(t, "delivered", receive(t, q, QueryMessage{LTime: 3}).Deliver, false)
}

func TestQueriesThatLeaveTheWindowFreeTheirMemory(t *testing.T) {
	q := newQueries(t, func(c *QueryConfig) { c.Window = 4 })
	q.bytesMax = 5 * queryNumber(0).size()
	for ltime := range uint64(20) {
		receive(t, q, QueryMessage{LTime: 1 + ltime})
	}
	testutil.Want(t, "late query is delivered", receive(t, q, QueryMessage{LTime: 17, ID: 1}).Deliver, true)
}

func TestFullTimeRejectsQueriesAndRelaysNoDuplicate(t *testing.T) {
	q := newQueries(t)
	q.bytesMax = queryNumber(0).size()
	receive(t, q, QueryMessage{LTime: 1, Flags: FlagNoBroadcast})
	testutil.Want(t, "duplicate is relayed", receive(t, q, QueryMessage{LTime: 1}).Rebroadcast, false)
	_, err := q.ReceiveAfter(start, AppendQuery(nil, &QueryMessage{LTime: 1, ID: 1}), nil, 0)
	wantError(t, "another query", err, ErrLTimeFull)
	testutil.Want(t, "counter", q.Stats().MomentFull, 1)
}

func TestFullHistoryForgetsOnlyItsOldestQueries(t *testing.T) {
	const far = 1 << 40
	q := newQueries(t)
	q.bytesMax = 3 * queryNumber(0).size()
	q.FollowPeer(far)
	delivered := func(ltime uint64, id uint32) bool {
		return receive(t, q, QueryMessage{LTime: far + ltime, ID: id}).Deliver
	}
	for ltime := range uint64(4) {
		delivered(ltime, 0)
	}
	testutil.Want(t, "at a forgotten time", delivered(0, 1), false)
	testutil.Want(t, "duplicate", delivered(3, 0), false)
	testutil.Want(t, "late", delivered(2, 1), true)
}
