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
	for nodes, want := range map[string]struct {
		to      []string // the first receivers
		absent  bool     // the query must also be gossiped
		retries int      // each goes to n00003, which never acks
	}{
		"n00000":               {},
		"n00001 n00001 n00003": {to: []string{"n00001", "n00003"}, retries: 3},
		"n00001":               {to: []string{"n00001"}},
		"n00002":               {to: []string{"n00002"}},
		"n00004":               {to: []string{"n00004"}, absent: true},
		"n00005":               {absent: true},
		"unknown":              {absent: true},
	} {
		q := newQueries(t)
		s, _ := q.Send(start, &QueryParams{Nodes: strings.Fields(nodes), Tags: map[string]string{"role": "db"}}, members, random())
		sent, _ := DecodeQuery(s.Message)
		testutil.Want(t, "flags", sent.Flags, FlagAck|FlagNoBroadcast|FlagTooLarge)
		testutil.WantList(t, nodes+": receivers", memberNames(s.To), want.to...)
		testutil.Want(t, nodes+": absent", s.Absent, want.absent)
		handleReply(t, q, 0, s.ID, "n00001", nil)
		wantUpdates(t, q)
		retries := 0
		for now := q.NextDeadline(); !now.IsZero(); now = q.NextDeadline() {
			q.HandleDeadline(now)
			retry, first, ok := q.NextRetry(now)
			if !ok {
				continue
			}
			retries++
			testutil.WantList(t, nodes+": receivers of a retry", memberNames(retry.To), "n00003")
			testutil.Want(t, nodes+": first retry", first, retries == 1)
			testutil.Want(t, "repeated query", retry.ID, s.ID)
		}
		testutil.Want(t, nodes+": retries", retries, want.retries)
	}
}

func TestEndedDirectQueryIsNotRepeated(t *testing.T) {
	q, p := newQueries(t), QueryParams{Nodes: []string{"n00001"}}
	rng := random()
	first, _ := q.Send(start, &p, cluster(2), rng)
	testutil.WantList(t, "outstanding", memberNames(q.Outstanding(first.ID)), "n00001")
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
	type sent struct {
		ltime uint64
		isNew bool
	}
	send := func(at time.Duration, name string, nodes ...string) sent {
		s, _ := q.Send(start.Add(at), &QueryParams{Name: name, Nodes: nodes}, cluster(2), rng)
		return sent{s.ID.LTime, s.NewTime}
	}
	testutil.Want(t, "first", send(0, "q", "n00001"), sent{ltime: 1, isNew: true})
	testutil.Want(t, "soon", send(199*time.Millisecond, "q", "n00001"), sent{ltime: 1})
	testutil.Want(t, "later",
		send(200*time.Millisecond, "q", "n00001"), sent{ltime: 2, isNew: true})
	testutil.Want(t, "new primary key", send(0, QueryUseKey, "n00001"), sent{ltime: 3, isNew: true})
	testutil.Want(t, "for all", send(0, "q"), sent{ltime: 4})
	receive(t, q, received())
	receive(t, q, QueryMessage{LTime: 6})
	testutil.Want(t, "after a received query", send(0, "q", "n00001"), sent{ltime: 7})
	q.IgnoreBefore(8)
	testutil.Want(t, "after a join", send(0, "q", "n00001"), sent{ltime: 8, isNew: true})
	q.FollowPeer(20)
	testutil.Want(t, "after a push/pull", send(0, "q", "n00001"), sent{ltime: 20, isNew: true})
	clock := q.AppendClock(nil, rng)
	r, _ := q.ReceiveAfter(start, clock, nil, 0)
	other := newQueries(t)
	other.ReceiveAfter(start, clock, nil, 0)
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

// The first query names an unknown, an acking, a failed and two silent members.
func TestEachDirectQueryIsRepeatedForItsOwnSilentMembers(t *testing.T) {
	q, members, rng := newQueries(t), cluster(6), random()
	members[2].Status = StatusFailed
	first, _ := q.Send(start, &QueryParams{Name: "a", Nodes: strings.Fields("unknown n00001 n00002 n00003 n00004"), Timeout: time.Minute}, members, rng)
	testutil.WantList(t, "receivers", memberNames(first.To), "n00001", "n00002", "n00003", "n00004")
	testutil.WantList(t, "outstanding", memberNames(q.Outstanding(first.ID)), "n00001", "n00003", "n00004")
	q.Send(start.Add(time.Millisecond), &QueryParams{Name: "b", Nodes: []string{"n00005"}, Timeout: time.Minute}, members, rng)
	handleReply(t, q, 0, first.ID, "n00001", nil)
	var got []string
	for range 2 * directRetries {
		now := q.NextDeadline()
		retry, _, _ := q.NextRetry(now)
		m, _ := DecodeQuery(retry.Message)
		got = append(got, fmt.Sprint(now.Sub(start), " ", string(m.Name), " ", memberNames(retry.To)))
	}
	testutil.WantList(t, "retries", got,
		"200ms a [n00003 n00004]", "201ms b [n00005]", "400ms a [n00003 n00004]", "401ms b [n00005]", "600ms a [n00003 n00004]", "601ms b [n00005]")
}
