package eventbus

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestDirectQueryGoesToItsNamedMembers(t *testing.T) {
	members := cluster(6)
	members[4].Status, members[5].Status = StatusFailed, StatusLeft
	// The first receivers, whether it must be gossiped, and the receivers of each retry.
	for nodes, want := range map[string]string{
		"n00000":               "[] false",
		"n00001 n00001 n00003": "[n00001 n00003] false [n00003]! [n00003] [n00003]",
		"n00001":               "[n00001] false",
		"n00002":               "[n00002] false",
		"n00004":               "[n00004] true",
		"n00005":               "[] true",
		"unknown":              "[] true",
	} {
		q := newQueries(t)
		s, _ := q.Send(start, &QueryParams{Nodes: strings.Fields(nodes), Tags: map[string]string{"role": "db"}}, members, random())
		sent, _ := DecodeQuery(s.Message)
		testutil.Want(t, "flags", sent.Flags, FlagAck|FlagNoBroadcast|FlagTooLarge)
		got := fmt.Sprint(s.To, s.Absent)
		handleReply(t, q, 0, s.ID, "n00001", nil)
		wantUpdates(t, q)
		for now := q.NextDeadline(); !now.IsZero(); now = q.NextDeadline() {
			q.HandleDeadline(now)
			if retry, first, ok := q.NextRetry(now); ok {
				got += fmt.Sprint(" ", retry.To) + map[bool]string{true: "!"}[first]
				testutil.Want(t, "repeated query", retry.ID, s.ID)
			}
		}
		testutil.Want(t, nodes, got, want)
	}
}

func TestEndedDirectQueryIsNotRepeated(t *testing.T) {
	q, p := newQueries(t), QueryParams{Nodes: []string{"n00001"}}
	rng := random()
	first, _ := q.Send(start, &p, cluster(2), rng)
	testutil.Want(t, "outstanding", fmt.Sprint(q.Outstanding(first.ID)), "[n00001]")
	second, _ := q.Send(start, &p, cluster(2), rng)
	q.Cancel(first.ID)
	retry, _, _ := q.NextRetry(q.NextDeadline())
	testutil.Want(t, "repeated", retry.ID, second.ID)
	q.Cancel(second.ID)
	testutil.Want(t, "afterwards: no deadline", q.NextDeadline().IsZero(), true)
	testutil.WantList(t, "afterwards: outstanding", q.Outstanding(first.ID))
}

func TestDirectQueriesShareARecentTime(t *testing.T) {
	q, rng := newQueries(t), random()
	send := func(at time.Duration, name string, nodes ...string) string {
		s, _ := q.Send(start.Add(at), &QueryParams{Name: name, Nodes: nodes}, cluster(2), rng)
		return fmt.Sprint(s.ID.LTime, s.NewTime)
	}
	testutil.Want(t, "first", send(0, "q", "n00001"), "1 true")
	testutil.Want(t, "soon", send(199*time.Millisecond, "q", "n00001"), "1 false")
	testutil.Want(t, "later", send(200*time.Millisecond, "q", "n00001"), "2 true")
	testutil.Want(t, "change of the primary key", send(0, QueryUseKey, "n00001"), "3 true")
	testutil.Want(t, "for all", send(0, "q"), "4 false")
	receive(t, q, received())
	receive(t, q, QueryMessage{LTime: 6})
	testutil.Want(t, "after a received query", send(0, "q", "n00001"), "7 false")
	q.IgnoreBefore(8)
	testutil.Want(t, "after a join", send(0, "q", "n00001"), "8 true")
	q.FollowPeer(20)
	testutil.Want(t, "after a push/pull", send(0, "q", "n00001"), "20 true")
	clock := q.AppendClock(nil, rng)
	r, _ := q.Receive(start, clock, nil)
	other := newQueries(t)
	other.Receive(start, clock, nil)
	testutil.Want(t, "gossiped clock: Rebroadcast", r.Rebroadcast, false)
	testutil.Want(t, "gossiped clock: Time", other.Time(), 21)
	testutil.Want(t, "gossiped clock: Filtered", other.Stats().Filtered, 1)
}

func TestRetriesNeedAPeerAndAnInterval(t *testing.T) {
	for node, interval := range map[string]time.Duration{"n00000": time.Millisecond, "n00001": 0} {
		q := newQueries(t, func(c *QueryConfig) { c.GossipInterval = interval })
		q.Send(start, &QueryParams{Nodes: []string{node}, Timeout: time.Second}, cluster(2), random())
		testutil.Want(t, "deadline", q.NextDeadline(), start.Add(time.Second))
	}
}

func TestRetryWaitsForItsIntervalAndIsCounted(t *testing.T) {
	q := newQueries(t)
	q.Send(start, &QueryParams{Nodes: []string{"n00001"}}, cluster(2), random())
	_, _, early := q.NextRetry(q.NextDeadline().Add(-1))
	_, _, due := q.NextRetry(q.NextDeadline())
	testutil.Want(t, "retry before its time", early, false)
	testutil.Want(t, "retry at its time", due, true)
	testutil.Want(t, "counter", q.Stats().Repeated, 1)
}
