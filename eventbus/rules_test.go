package eventbus

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"serf/membership/lamport"
	"serf/sim/testutil"
)

// grown names the counters that differ between two stats.
func grown[T any](before, after T) string {
	var names []string
	a, b := reflect.ValueOf(before), reflect.ValueOf(after)
	for i := range a.NumField() {
		if !a.Field(i).Equal(b.Field(i)) {
			names = append(names, a.Type().Field(i).Name)
		}
	}
	return strings.Join(names, " ")
}

func userAt(ltime uint64, name string) *UserMessage {
	return &UserMessage{LTime: ltime, Name: []byte(name)}
}

func arrive(u *UserEvents, ltime uint64, name string) Arrival {
	a, _ := u.Arrive(AppendUser(nil, userAt(ltime, name)))
	return a
}

func TestEachEventIsCountedByItsOutcome(t *testing.T) {
	u := newUser(t, func(c *UserConfig) { c.Window, c.RememberedBytesMax = 10, 3*eventBytes+10 })
	u.IgnoreBefore(3)
	merge := func(ltime uint64, name string) func() { return func() { u.MergeMessage(userAt(ltime, name)) } }
	gossip := func(ltime uint64, name string) func() { return func() { arrive(u, ltime, name) } }
	for i, step := range []struct {
		input func()
		want  string
	}{
		{gossip(2, "a"), "BelowMin"}, {merge(2, "a"), "BelowMin"}, {merge(2, "a"), "BelowMin"},
		{gossip(3, "a"), "Received"}, {gossip(3, "a"), "Duplicate"}, {merge(3, "a"), "Duplicate"},
		{func() { u.Send(PendingEvent{Name: "own"}) }, "Sent"},
		{gossip(4, "b"), "Received Evicted"}, {gossip(4, "c"), "Received Evicted"}, {gossip(4, "d"), "MomentFull"},
		{gossip(3, "z"), "Old"}, {gossip(1<<40, "a"), "LTimeRefused"},
		{merge(5, strings.Repeat("n", UserBytesMax+1)), "TooLarge"},
		{func() { u.Arrive([]byte{3}); u.Witness([]byte{3}) }, "Malformed"},
		{gossip(6, strings.Repeat("n", 1000)), "Received Evicted"}, {gossip(6, "a"), "MomentFull"},
		{func() { u.CountMissed(math.MaxUint64) }, "Missed"}, {func() { u.CountMissed(math.MaxUint64) }, ""},
		{gossip(7, "a"), "Received Evicted"}, {gossip(30, "a"), "Received"}, {func() { u.CountMissed(0) }, "Missed"},
		{func() { u.SkipMissed(); u.CountMissed(math.MaxUint64) }, ""},
	} {
		before := u.Stats()
		step.input()
		testutil.Want(t, fmt.Sprint("step ", i), grown(before, u.Stats()), step.want)
	}
	testutil.Want(t, "missed times: 5, and 8 to 20", u.Stats().Missed, 14)
}

func TestEventIsGossipedOnceUnlessItWasFinished(t *testing.T) {
	u := newUser(t)
	u.Restore(5)
	u.Resume(2, []EventKey{keyOf(4, "done", nil), keyOf(3, "done", nil)})
	u.MergeMessage(userAt(4, "fetched"))
	u.MergeMessage(userAt(4, "fetched"))
	var got []bool
	for _, name := range []string{"fetched", "fetched", "done", "new", "new"} {
		got = append(got, arrive(u, 4, name).Gossip)
		u.MergeMessage(userAt(4, name))
	}
	testutil.Want(t, "gossiped", fmt.Sprint(got), "[true false false true false]")
	testutil.Want(t, "missed before the restart", u.CountMissed(math.MaxUint64), 0)
	u.Resume(math.MaxUint64, nil)
	testutil.Want(t, "minimum after an invalid snapshot", u.MinTime(), 2)
	u.IgnoreBefore(5)
	u.IgnoreBefore(3)
	testutil.Want(t, "minimum", u.MinTime(), 5)
}

func TestPredecessorIsNamedOnlyIfItFits(t *testing.T) {
	for _, tt := range []struct {
		what    string
		payload int
		jump    uint64
		follows bool
		waits   bool
	}{
		{"follows", 0, 0, true, true}, {"does not follow", 0, 0, false, false},
		{"far", 0, 1 << 16, true, false}, {"before the window", 0, 20000, true, false}, {"full packet", 67, 0, true, false},
	} {
		sender, receiver := newUser(t, func(c *UserConfig) { c.GossipBytesMax = 100 }), newUser(t)
		sender.FollowClock(5)
		first, _, _ := sender.SendAfter(PendingEvent{Name: "a"}, true)
		m, _ := DecodeUser(first)
		testutil.Want(t, "predecessor of the first event", m.After, 0)
		sender.FollowClock(6 + tt.jump)
		b, _, _ := sender.SendAfter(PendingEvent{Name: "b", Payload: make([]byte, tt.payload)}, tt.follows)
		m, _ = DecodeUser(b)
		testutil.Want(t, tt.what+": named", m.After != 0, tt.waits || tt.jump == 20000)
		a, _ := receiver.Arrive(b)
		testutil.Want(t, tt.what, fmt.Sprint(len(b) <= 100, a.After != Predecessor{}), fmt.Sprint(true, tt.waits))
		a, _ = receiver.Arrive(b)
		testutil.Want(t, tt.what+": duplicate waits", a.After, Predecessor{})
	}
	a, _ := newUser(t).Arrive(AppendUser(nil, &UserMessage{LTime: 2, After: 3 << 16}))
	testutil.Want(t, "predecessor before the first time", a.After, Predecessor{})
}

func TestSetBackClockAcceptsTheEventsOfItsCluster(t *testing.T) {
	const far = 1 << 40
	for _, clock := range []uint64{100, 1000} {
		u := newUser(t, func(c *UserConfig) { c.RememberedBytesMax = 2 * (eventBytes + 1) })
		testutil.Want(t, "outcome", u.FollowClock(far), lamport.Jumped)
		u.IgnoreBefore(far)
		for i := range uint64(3) {
			arrive(u, far+i, "a")
		}
		testutil.Want(t, "missed by the jump", u.CountMissed(math.MaxUint64), 0)
		u.FollowClock(clock)
		testutil.Want(t, "outcome", u.FollowClock(clock), lamport.SetBack)
		from := clock - min(clock, ReplaySlots)
		testutil.Want(t, "earliest times", fmt.Sprint(u.MinTime(), u.Floor(), u.IgnoredBefore()), fmt.Sprint(from, from, from))
		testutil.Want(t, "new event and its repetition", fmt.Sprint(arrive(u, clock, "b").Deliver, arrive(u, clock, "b").Deliver), "true false")
		testutil.Want(t, "memory of the former events", u.Sum(far, far+9), 0)
		arrive(u, clock+2, "b")
		testutil.Want(t, "missed afterwards", u.CountMissed(math.MaxUint64), 1)
	}
}

func TestComparedRangeAvoidsEventsThatAreBeingRemoved(t *testing.T) {
	for _, tt := range []struct{ window, bytes, want int }{{1000, 1 << 20, 0}, {128, 1 << 20, 75}, {1000, 128 * eventBytes, 75}} {
		u := newUser(t, func(c *UserConfig) { c.Window, c.RememberedBytesMax = tt.window, tt.bytes })
		for ltime := range uint64(200) {
			arrive(u, 1+ltime, "")
		}
		testutil.Want(t, fmt.Sprint(tt), u.Compared(201), uint64(tt.want))
		testutil.Want(t, "empty range", fmt.Sprint(u.Compared(0), u.Sum(150, 100)), fmt.Sprint(u.Floor(), 0))
	}
}

func TestFetchTransfersOnlyTheRangesThatDiffer(t *testing.T) {
	u, peer := newUser(t), newUser(t, func(c *UserConfig) { c.Window = 8 })
	for ltime := uint64(1); ltime <= 10; ltime++ {
		arrive(peer, ltime, "a")
		if ltime != 6 {
			arrive(u, ltime, "a")
		}
	}
	fetch := func() string {
		reply, back, err := peer.AppendFetchReply(nil, u.AppendFetch(nil, FetchRequest{Node: "u"}))
		m, _ := decodeFetch(reply)
		f, _ := u.MergeFetched(reply)
		return fmt.Sprint(len(m.events), len(f.Events), f.From, " ", back, " ", err)
	}
	testutil.Want(t, "missing event", fetch(), "1 1 3  <nil>")
	arrive(u, 7, "b")
	testutil.Want(t, "additional event", fetch(), "1 0 3 u <nil>")

	f, err := u.MergeFetched(appendFetch(nil, &fetchMessage{from: 99, events: [][]byte{{3}, AppendUser(nil, userAt(8, "c"))}}))
	testutil.Want(t, "reply with an invalid event", fmt.Sprint(len(f.Events), f.From, err != nil), "1 11 true")
	before := peer.Stats()
	peer.MergeFetched(appendFetch(nil, &fetchMessage{events: [][]byte{AppendUser(nil, userAt(1, "c"))}}))
	testutil.Want(t, "counters for an event that has become old", grown(before, peer.Stats()), "")
	for _, m := range []fetchMessage{{width: 1<<32 + 1}, {sums: make([]byte, 8*fetchRanges+1)}} {
		_, _, err := peer.AppendFetchReply(nil, appendFetch(nil, &m))
		_, replyErr := peer.MergeFetched(appendFetch(nil, &m))
		testutil.Want(t, "oversized message is rejected", err != nil && replyErr != nil, true)
	}
	m, _ := decodeFetch(u.AppendFetch(nil, FetchRequest{After: EventKey{LTime: 99}}))
	testutil.Want(t, "sums beyond the clock", len(m.sums), 0)
}

func TestReplyToAFetchIsBoundedInBytes(t *testing.T) {
	u, peer := newUser(t), newUser(t)
	for ltime := uint64(1); ltime <= 40; ltime++ {
		arrive(peer, ltime, strings.Repeat("n", 8192))
	}
	u.FollowClock(peer.Time())
	var after EventKey
	for _, want := range []int{32, 8} {
		reply, _, _ := peer.AppendFetchReply(nil, u.AppendFetch(nil, FetchRequest{After: after}))
		m, _ := decodeFetch(reply)
		testutil.Want(t, "events", len(m.events), want)
		after = m.After
	}
}

func TestExtremeTimesOfPeersDoNotOverflow(t *testing.T) {
	a := newAged()
	for i, m := range []UserMessage{{Age: math.MaxUint64}, {MinAge: math.MaxUint64, MaxAge: 1}, {MinAge: 1<<40 + 9}} {
		m.LTime = uint64(1 + i)
		a.MergeMessage(&m)
		least, most := a.Age(time.Unix(1e9, 0), 0, &Event{LTime: m.LTime})
		testutil.Want(t, fmt.Sprint("age of ", m), least > 30*365*24*time.Hour && most >= least, true)
	}
	a.SetPeerTime(math.MaxUint64)
	_, isNew, _ := a.MergeMessage(&UserMessage{LTime: 9, Age: 1e9})
	testutil.Want(t, "event of a peer that is far ahead is delivered", isNew, true)
}

func TestCoalescerReportsItsEarliestEvent(t *testing.T) {
	c := NewUserCoalescer(time.Second, time.Second)
	testutil.Want(t, "without events", c.Earliest(), math.MaxUint64)
	for i := range uint64(40) {
		c.Push(start, Event{Type: User, Coalesce: true, LTime: 7 + i, Name: fmt.Sprint(i)})
	}
	c.Push(start, Event{Type: Query, Coalesce: true, LTime: 1})
	for range 10 {
		testutil.Want(t, "earliest", c.Earliest(), 7)
	}
}

func TestCoalescerReplacesOnlyIfAgeAndTimeAgree(t *testing.T) {
	const unknown = -1
	for _, tt := range []struct {
		what   string
		ltimes [2]uint64
		ages   [2]int // in seconds
		window bool
		want   string
	}{
		{"later", [2]uint64{1, 2}, [2]int{5, 3}, true, "2"},
		{"earlier", [2]uint64{2, 1}, [2]int{3, 5}, true, "1"},
		{"later but older", [2]uint64{1, 2}, [2]int{3, 5}, true, "12"},
		{"earlier but newer", [2]uint64{2, 1}, [2]int{5, 3}, true, "12"},
		{"earlier, equally old", [2]uint64{2, 1}, [2]int{3, 3}, true, "1"},
		{"later without an age", [2]uint64{1, 2}, [2]int{3, unknown}, true, "2"},
		{"earlier without an age", [2]uint64{2, 1}, [2]int{3, unknown}, true, "1"},
		{"later after one without an age", [2]uint64{1, 2}, [2]int{unknown, 5}, true, "2"},
		{"same time but older", [2]uint64{1, 1}, [2]int{3, 5}, true, "1"},
		{"late", [2]uint64{2, 1}, [2]int{3, 5}, false, "1"},
		{"late, equally old", [2]uint64{2, 1}, [2]int{3, 3}, false, "1"},
		{"late but newer", [2]uint64{2, 1}, [2]int{5, 3}, false, "12"},
		{"late without an age", [2]uint64{2, 1}, [2]int{3, unknown}, false, "12"},
		{"late with the same time, older", [2]uint64{1, 1}, [2]int{3, 5}, false, "1"},
		{"late with the same time, equally old", [2]uint64{1, 1}, [2]int{3, 3}, false, "12"},
		{"older with a later time", [2]uint64{1, 2}, [2]int{3, 5}, false, "12"},
	} {
		a, c := newAged().at(100), NewUserCoalescer(0, 0)
		if tt.window {
			c = NewUserCoalescer(time.Hour, time.Hour)
		}
		c.UseAges(a.UserEvents)
		for i, ltime := range tt.ltimes {
			m := UserMessage{LTime: ltime, Name: []byte("deploy"), Payload: fmt.Append(nil, i+1), Coalesce: true}
			e := Event{Type: User, LTime: ltime, Name: "deploy", Payload: m.Payload, Coalesce: true}
			if m.Age = uint64(1 + 1000*tt.ages[i]); tt.ages[i] == unknown {
				m.Age = 0
			}
			if tt.window || tt.ages[i] != unknown {
				a.MergeMessage(&m)
			}
			c.Push(start, e)
		}
		c.Flush()
		var got string
		for e, ok := c.Next(); ok; e, ok = c.Next() {
			got += string(e.Payload)
		}
		testutil.Want(t, tt.what, got, tt.want)
		testutil.Want(t, tt.what+": late", c.Late() == 1, tt.want == "1" && (!tt.window || tt.ltimes[0] == tt.ltimes[1]))
	}
}

func TestCoalescerRemembersDeliveredNames(t *testing.T) {
	resume := func(c *UserCoalescer) {
		c.Resume(NameKey(&Event{LTime: 5, Name: "a"}), NameKey(&Event{LTime: 2, Name: "a"}))
	}
	for _, tt := range []struct {
		what     string
		before   func(*UserCoalescer)
		ltime    uint64
		replaced bool
	}{
		{"previous run", resume, 4, true},
		{"previous run, same time", resume, 5, false},
		{"kept", func(c *UserCoalescer) { resume(c); c.Forget(5); c.SetBack(6) }, 4, true},
		{"forgotten", func(c *UserCoalescer) { resume(c); c.Forget(6) }, 4, false},
		{"set back", func(c *UserCoalescer) { resume(c); c.SetBack(5) }, 4, false},
	} {
		a := newAged().at(1)
		a.SetReplay(ReplayAll)
		tt.before(a.coalescer)
		e, _, _ := a.MergeMessage(&UserMessage{LTime: tt.ltime, Name: []byte("a"), Coalesce: true, Age: 9000})
		testutil.Want(t, tt.what, len(a.coalescer.Add(start, e)) == 1, tt.replaced)
	}
}

func TestRecordsOfSentRequestsMatchOnlyTheirOwnFilter(t *testing.T) {
	for _, typ := range []EventType{QuerySent, RunSent} {
		testutil.Want(t, typ.String(), fmt.Sprint(Filter{}.Match(Event{Type: typ}), FilterTypes(typ).Match(Event{Type: typ})), "false true")
	}
}

func TestEachQueryAndReplyIsCountedByItsOutcome(t *testing.T) {
	q := newQueries(t, func(c *QueryConfig) {
		c.Window, c.OpenMax, c.StrangersMax, c.RunningMax = 10, 2, 0, 2
		c.Known = func(node string, _ netip.AddrPort) bool { return node == "n00001" }
	})
	q.IgnoreBefore(3)
	query := func(change func(*QueryMessage)) func() {
		return func() { m := received(); change(&m); q.Receive(start, AppendQuery(nil, &m), nil) }
	}
	var id QueryID
	send := func(ack bool) func() {
		return func() { id, _, _ = q.Start(start, &QueryParams{Ack: ack, Timeout: time.Second}, cluster(2), random()) }
	}
	reply := func(from string, payload []byte) func() { return func() { handleReply(t, q, 0, id, from, payload) } }
	relay := func(to int, inner []byte) func() {
		return func() { q.HandleRelay(AppendRelayTo(nil, addrOf(to), fmt.Sprintf("n%05d", to), inner)) }
	}
	response := AppendResponse(nil, new(ResponseMessage))
	for i, step := range []struct {
		input func()
		want  string
	}{
		{query(func(m *QueryMessage) { m.LTime = 2 }), "BelowMin"},
		{query(func(*QueryMessage) {}), "Received"}, {query(func(*QueryMessage) {}), "Duplicate"},
		{func() { q.Respond(start, QueryID{7, 9}, make([]byte, 2000)) }, "Responded RespondedByStream"},
		{query(func(m *QueryMessage) { m.ID, m.Filters = 1, noMember }), "Received Filtered"},
		{query(func(m *QueryMessage) { m.ID, m.SourceNode, m.Flags = 2, []byte("x"), FlagAck }), "Received AckRefused"},
		{query(func(m *QueryMessage) { m.LTime = 30 }), "Received Forgotten"},
		{query(func(m *QueryMessage) { m.ID = 3 }), "Old"}, {query(func(m *QueryMessage) { m.LTime = 1 << 40 }), "LTimeRefused"},
		{func() { q.Receive(start, []byte{4}, nil) }, "Malformed"},
		{send(false), "Sent RunningMaxReached ExpectedMembersMax"}, {reply("n00001", nil), "AckUnwanted"},
		{send(true), "Sent RunningMaxReached"}, {func() { q.Start(start, new(QueryParams), nil, random()) }, "RunningRefused"},
		{reply("n00001", nil), "Acks"}, {reply("n00001", nil), "AckDuplicate"},
		{reply("n00001", response), "Responses"}, {reply("n00001", response), "ResponseDuplicate"}, {reply("x", nil), "AnswerStrange"},
		{func() { q.MemberDeparted("n00000") }, "CompletedEarly"}, {reply("n00000", nil), "AnswerLate"},
		{func() { q.HandleResponse(start, []byte{5}) }, "AnswerMalformed"},
		{func() { q.HandleDeadline(start.Add(time.Second)) }, "TimedOut"},
		{func() { q.Start(start, new(QueryParams), cluster(1), random()) }, "Sent"},
		{relay(1, response), "RelayPassedOn"}, {relay(0, response), "RelayToSelf"}, {relay(2, response), "RelayRefused"},
		{relay(1, nil), "RelayRefused"}, {relay(1, []byte{5}), "RelayMalformed"}, {func() { q.HandleRelay([]byte{9}) }, "RelayMalformed"},
	} {
		before := q.Stats()
		step.input()
		testutil.Want(t, fmt.Sprint("step ", i), grown(before, q.Stats()), step.want)
	}
}

func TestRepliesWaitForTheirDestinationToJoin(t *testing.T) {
	known := false
	q := newQueries(t, func(c *QueryConfig) { c.HeldMax, c.Known = 2, func(string, netip.AddrPort) bool { return known } })
	for id, name := range []string{"", "a", "b", "c"} {
		m := received()
		m.ID, m.SourceNode, m.Flags, m.RelayFactor, m.Timeout = uint32(id), []byte(name), FlagAck, 1, time.Duration(4-id)*time.Second
		receive(t, q, m)
	}
	testutil.Want(t, "not held: without a name, and beyond the limit", q.Stats().AckRefused, 2)
	testutil.Want(t, "deadline", q.NextDeadline(), start.Add(2*time.Second))
	testutil.Want(t, "released for another address", len(q.Release("a")), 0)
	known = true
	released := q.Release("a")
	ack, _ := DecodeResponse(released[0].Message)
	relay, _ := decodeRelay(released[0].Relay)
	testutil.Want(t, "released", fmt.Sprintf("%d %d %s %d", len(released), ack.ID, relay.Node, len(q.Release("a"))), "1 1 a 0")
	q.HandleDeadline(start.Add(2 * time.Second))
	testutil.Want(t, "expired", fmt.Sprint(q.Stats().AckRefused, q.NextDeadline().IsZero()), "3 true")
}

func TestTooLargeResponseIsReportedOnlyToASenderThatWaits(t *testing.T) {
	for what, reported := range map[string]bool{"waits": true, "old sender": false, "responded": false, "late": false, "non-member": false} {
		q := newQueries(t, func(c *QueryConfig) { c.Known = func(string, netip.AddrPort) bool { return what != "non-member" } })
		m, now := received(), start
		if what != "old sender" {
			m.Flags = FlagTooLarge
		}
		id := receive(t, q, m).Event.QueryID()
		switch what {
		case "responded":
			q.Respond(now, id, nil)
		case "late":
			now = now.Add(m.Timeout)
		}
		r, err := q.Respond(now, id, make([]byte, 70000))
		wantError(t, what, err, ErrTooLarge)
		report, _ := DecodeResponse(r.Message)
		testutil.Want(t, what, report.Flags == FlagTooLarge && string(report.Payload) == err.Error(), reported)
	}
}

func TestRepliesOfALargeClusterAreSpread(t *testing.T) {
	for _, tt := range []struct {
		members int
		change  func(*QueryMessage)
		after   time.Duration
		most    time.Duration
	}{
		{64, func(*QueryMessage) {}, 0, 0},
		{564, func(*QueryMessage) {}, 0, 50 * time.Millisecond},
		{532, func(m *QueryMessage) { m.RelayFactor = 1 }, 0, 100 * time.Millisecond},
		{10000, func(*QueryMessage) {}, 0, 250 * time.Millisecond},
		{10000, func(*QueryMessage) {}, 980 * time.Millisecond, 10 * time.Millisecond},
		{10000, func(m *QueryMessage) { m.Filters = [][]byte{appendNodeFilter(nil, []string{"n00000"})} }, 0, 0},
		{10000, func(m *QueryMessage) { m.Filters = [][]byte{appendTagFilter(nil, "role", "")} }, 0, 250 * time.Millisecond},
	} {
		q := newQueries(t, func(c *QueryConfig) { c.Size = func() int { return tt.members } })
		var longest time.Duration
		for id := range uint32(50) {
			m := received()
			m.ID = id
			tt.change(&m)
			r, _ := q.Respond(start.Add(tt.after), receive(t, q, m).Event.QueryID(), nil)
			longest = max(longest, r.Delay)
		}
		if longest > tt.most || longest < tt.most*3/4 {
			t.Errorf("%d members: longest delay %v, want nearly %v", tt.members, longest, tt.most)
		}
	}
}

func TestQueryIsRelayedOnceIfAReceiverIsPresent(t *testing.T) {
	present := map[string]bool{"here": true}
	q := newQueries(t, func(c *QueryConfig) { c.Present = func(name string) bool { return present[name] } })
	relays := func(id uint32, from string, flags uint32, filter []byte) bool {
		m := received()
		m.ID, m.SourceNode, m.Flags, m.Filters = id, []byte(from), flags, [][]byte{filter}
		return receive(t, q, m).Rebroadcast
	}
	named := func(name string) []byte { return appendNodeFilter(nil, []string{name}) }
	testutil.Want(t, "direct, then twice by gossip", fmt.Sprint(relays(1, "x", FlagNoBroadcast, named("here")),
		relays(1, "x", FlagNoBroadcast, named("here")), relays(1, "x", 0, named("here")), relays(1, "x", 0, named("here"))), "false false true false")
	testutil.Want(t, "for an absent member, by another and by this one", fmt.Sprint(relays(2, "x", 0, named("gone")), relays(3, "n00000", 0, named("gone"))), "false true")
	testutil.Want(t, "without names", relays(4, "x", 0, named("")) && relays(5, "x", 0, nil) && relays(6, "x", 0, appendTagFilter(nil, "a", "b")), true)
}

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
	testutil.Want(t, "afterwards", fmt.Sprint(q.NextDeadline().IsZero(), q.Outstanding(first.ID)), "true []")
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
	testutil.Want(t, "gossiped clock", fmt.Sprint(r.Rebroadcast, other.Time(), other.Stats().Filtered), "false 21 1")
}

func TestFirstArrivedQueryIsForgottenFirst(t *testing.T) {
	q := newQueries(t, func(c *QueryConfig) { c.OpenMax = 3 })
	for id, timeout := range []time.Duration{2, 3, 1, 4} {
		m := received()
		m.ID, m.Timeout = uint32(id), timeout
		receive(t, q, m)
	}
	for id := range uint32(4) {
		_, err := q.Respond(start, QueryID{7, id}, nil)
		testutil.Want(t, fmt.Sprint("query ", id, " is open"), err == nil, id > 0)
	}
}

func TestOnlyNewQueriesAreDeliveredAfterTheClockIsSetBack(t *testing.T) {
	q := newQueries(t)
	receive(t, q, received())
	receive(t, q, QueryMessage{LTime: 2})
	q.FollowPeer(1 << 40)
	q.IgnoreBefore(1 << 40)
	q.FollowPeer(5)
	q.FollowPeer(5)
	testutil.Want(t, "delivered", fmt.Sprint(receive(t, q, received()).Deliver, receive(t, q, QueryMessage{LTime: 3}).Deliver), "false true")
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

func TestMessagesForOneMemberAreNotQueries(t *testing.T) {
	q := newQueries(t)
	for to, want := range map[uint32]error{0: nil, ReceiverID("n00000"): nil, ReceiverID(""): ErrOtherReceiver} {
		b, _ := q.DatagramTo(to, []byte("x"))
		r, err := q.Receive(start, b, nil)
		wantError(t, "datagram", err, want)
		testutil.Want(t, "delivered", r.Datagram && string(r.Event.Payload) == "x" && !r.Rebroadcast, want == nil)
	}
	run := q.RunQuery()
	direct, _ := q.AppendDirect(nil, nil)
	for message, want := range map[string]bool{string(AppendQuery(nil, &run)): true, string(direct): false, string(AppendQuery(nil, &run)[:90]): false} {
		_, ok := DecodeRunQuery([]byte(message))
		testutil.Want(t, "is a run", ok, want)
	}
	_, err := newQueries(t, func(c *QueryConfig) { c.GossipBytesMax = 200 }).Broadcast(make([]byte, 200), random())
	wantError(t, "broadcast beyond a packet", err, ErrTooLarge)
}

func TestRelayDestinationNeedsAValidAddress(t *testing.T) {
	v6 := netip.MustParseAddr("fe80::1").AsSlice()
	for want, m := range map[string]relayMessage{
		"[fe80::1%eth0]:1": {IP: v6, Port: 1, Zone: []byte("eth0")}, "10.0.0.0:1": {IP: addrOf(0).Addr().AsSlice(), Port: 1, Zone: []byte("eth0")},
		"invalid AddrPort": {IP: v6, Port: 1 << 16},
	} {
		decoded, _ := decodeRelay(appendRelay(nil, &m))
		testutil.Want(t, "destination", decoded.Dest().String(), want)
	}
	r, _ := newQueries(t).HandleRelay(AppendRelayTo(nil, netip.AddrPortFrom(addrOf(0).Addr(), 1), "n00000", AppendResponse(nil, new(ResponseMessage))))
	testutil.Want(t, "local name at another port is the local member", r.Self, false)
}

func TestSpanOfAnEventIsPassedOn(t *testing.T) {
	for _, tt := range []struct {
		sent UserMessage
		want string // Age, MinAge and MaxAge, 10 s later
	}{
		{UserMessage{Age: 1001}, "11001 0 0"}, {UserMessage{MinAge: 1001, MaxAge: 1401}, "11001 0 0"},
		{UserMessage{MinAge: 1001, MaxAge: 5001}, "0 11001 15001"}, {UserMessage{MinAge: 1001}, "0 11001 0"},
	} {
		a := newAged().at(100)
		tt.sent.LTime = 1
		a.MergeMessage(&tt.sent)
		least, _ := a.Age(time.Unix(1e9+110, 0), 110*time.Second, &Event{LTime: 1})
		testutil.Want(t, "least age", least, 11*time.Second)
		empty := newAged()
		empty.FollowClock(2)
		reply, _, _ := a.at(110).AppendFetchReply(nil, empty.AppendFetch(nil, FetchRequest{}))
		fetched, _ := decodeFetch(reply)
		m, _ := DecodeUser(fetched.events[0])
		testutil.Want(t, "ages in a fetch", fmt.Sprint(m.Age, m.MinAge, m.MaxAge), tt.want)
		replay := string(a.AppendReplay(nil))
		got := fmt.Sprint(strings.Contains(replay, "\xa3Age"), strings.Contains(replay, "MinAge"), strings.Contains(replay, "MaxAge"), strings.Contains(replay, "\xa4Time"))
		testutil.Want(t, "fields in a push/pull", got, fmt.Sprint(m.Age != 0, m.MinAge != 0, m.MaxAge != 0, true))
		_, event, _ := strings.Cut(replay, "\xa6Events\x91")
		testutil.Want(t, "head of the event", event[0], byte(0x83+min(m.MaxAge, 1)))
	}
}

func TestOnlyASlowTransferExcusesAnEventBelowTheMinimum(t *testing.T) {
	soFar := func(a *aged) { a.IgnoreSoFar(10) }
	sinceStart := func(a *aged) { a.IgnoreBefore(10) }
	for _, tt := range []struct {
		what         string
		join         func(*aged) // at 100 s
		arrival, age int         // in seconds
		transit      time.Duration
		delivered    bool
	}{
		{"after the join", soFar, 110, 5, time.Second, true},
		{"before the join", soFar, 110, 15, time.Second, false},
		{"in doubt", soFar, 110, 5, 20 * time.Second, true},
		{"in doubt for longer than a transfer", soFar, 110, 5, time.Minute, false},
		{"near the start", sinceStart, 110, 105, 20 * time.Second, true},
		{"near the start, in the transfer of the join", sinceStart, 100, 95, 20 * time.Second, false},
		{"near the start, finished in the previous run", func(a *aged) { a.Resume(10, nil) }, 110, 105, 20 * time.Second, false},
	} {
		a := newAged().at(100)
		tt.join(a)
		a.at(tt.arrival).SetTransit(0, tt.transit)
		_, delivered, _ := a.MergeMessage(&UserMessage{LTime: 5, Age: 1 + 1000*uint64(tt.age)})
		testutil.Want(t, tt.what, delivered, tt.delivered)
	}
}

func TestIgnoredEventsAreReplayedOnce(t *testing.T) {
	for _, clock := range []uint64{5, 1000} {
		a := newAged().at(100)
		a.IgnoreSoFar(clock)
		for _, ltime := range []uint64{1, clock - 1, clock} {
			a.MergeMessage(&UserMessage{LTime: ltime, Age: 5000})
		}
		testutil.Want(t, "received", a.Stats().Received, 1)
		replayed := len(a.ReplayIgnored())
		testutil.Want(t, "replayed", replayed, map[uint64]int{5: 2, 1000: 1}[clock])
		testutil.Want(t, "afterwards", fmt.Sprint(len(a.ReplayIgnored()), a.Stats().Received, a.MinTime(), a.IgnoredBefore()),
			fmt.Sprint(0, 1+replayed, clock+1-min(clock+1, ReplaySlots), clock))
	}
}

func TestEventWaitsForItsPredecessorAlthoughItsTimeHasArrived(t *testing.T) {
	first := Event{Type: User, LTime: 1, Name: "first"}
	after := predecessorOf(&UserMessage{LTime: 2, After: first.Key().reference(2)})
	names := func(r *ReorderBuffer) (list []string) {
		for e, ok := r.Next(); ok; e, ok = r.Next() {
			list = append(list, e.Name)
		}
		return list
	}
	for want, end := range map[string]func(*ReorderBuffer){
		"[first second third]": func(r *ReorderBuffer) { r.Push(start, first) },
		"[second third]":       func(r *ReorderBuffer) { r.Advance(3) },
		"[second third late]": func(r *ReorderBuffer) {
			r.HandleDeadline(start.Add(time.Second))
			r.Push(start, Event{LTime: 4, Name: "late"})
		},
	} {
		r := NewReorderBuffer(time.Second)
		r.Advance(1)
		r.Push(start, Event{LTime: 1, Name: "other"})
		r.PushAfter(start, Event{LTime: 2, Name: "second"}, after)
		r.Push(start.Add(1), Event{LTime: 3, Name: "third"})
		testutil.Want(t, "at first", fmt.Sprint(names(r)), "[other]")
		end(r)
		testutil.Want(t, "later", fmt.Sprint(names(r)), want)
	}
	r := NewReorderBuffer(time.Second)
	r.Push(start, Event{LTime: 5, Name: "a"})
	r.Advance(5)
	testutil.Want(t, "after its time was reached", fmt.Sprint(names(r)), "[a]")

	u := newUser(t)
	arrive(u, 1, "first")
	a, _ := u.Arrive(AppendUser(nil, &UserMessage{LTime: 2, After: first.Key().reference(2)}))
	testutil.Want(t, "predecessor that has arrived", a.After, Predecessor{})
}

func TestOwnEventReplacesOlderOnesUntilAPeerHasIt(t *testing.T) {
	for _, shared := range []bool{false, true} {
		a := newAged().at(100)
		_, own, _ := a.Send(PendingEvent{Name: "a", Coalesce: true})
		a.coalescer.Push(start, own)
		if shared {
			a.coalescer.SetShared(2)
			a.coalescer.SetShared(1)
		}
		e, _, _ := a.MergeMessage(&UserMessage{LTime: 7, Name: []byte("a"), Coalesce: true, Age: 5000})
		testutil.Want(t, "replaced", len(a.coalescer.Add(start, e)) == 1, !shared)
	}
}

func TestBroadcastIsDeliveredOnceToOtherApplications(t *testing.T) {
	sender := newQueries(t)
	b, _ := sender.Broadcast([]byte("x"), random())
	for _, relayed := range []bool{false, true} {
		m := WithBroadcast(WithBroadcast(b, false), relayed)
		r, _ := newQueries(t).Receive(start, m, nil)
		got := fmt.Sprintf("%v %v %v %v %s %s", r.Application, r.Deliver, r.Named, r.Rebroadcast, r.Event.From, r.Event.Payload)
		testutil.Want(t, "received", got, fmt.Sprintf("true false false %v n00000 x", relayed))
		r, _ = sender.Receive(start, m, nil)
		testutil.Want(t, "delivered to its sender", r.Application, false)
	}
	_, err := sender.Broadcast(make([]byte, BroadcastBytesMax+1), random())
	wantError(t, "long broadcast", err, ErrTooLarge)
	_, err = sender.AppendDirect(nil, make([]byte, MessageBytesMax+1))
	wantError(t, "long message", err, ErrTooLarge)
}

func TestEachNegativeSettingIsRejected(t *testing.T) {
	for _, cfg := range []interface{ Validate() error }{new(DefaultUser()), new(DefaultQuery())} {
		v := reflect.ValueOf(cfg).Elem()
		for i := range v.NumField() {
			if f, name := v.Field(i), v.Type().Field(i).Name; f.CanInt() && name != "HeldMax" {
				valid := f.Int()
				f.SetInt(-1)
				testutil.Want(t, name+" is rejected", cfg.Validate() != nil, true)
				f.SetInt(valid)
			}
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

func TestReturnAtAnotherAddressIsAnUpdate(t *testing.T) {
	c, before, after := NewCoalescer(time.Second, time.Second), cluster(1)[0], cluster(1)[0]
	after.Addr = addrOf(9)
	c.Push(start, Change{Member: before, Type: MemberFailed, Last: MemberJoin})
	c.Push(start, Change{Member: after, Type: MemberJoin, Last: MemberFailed, Before: before})
	c.Flush()
	e, _ := c.Next()
	testutil.Want(t, "event", e.Type, MemberUpdate)
	c.Push(start, Change{Member: before, Type: MemberJoin, Last: MemberFailed, Before: after})
	c.Flush()
	e, _ = c.Next()
	testutil.Want(t, "event after a reported failure", fmt.Sprint(e.Type, e.Members), "member-join [n00000]")
}

func TestPacerKeepsACopyOfThePayload(t *testing.T) {
	var p Pacer
	payload := []byte("x")
	p.Push(PendingEvent{Payload: payload})
	clear(payload)
	e, _ := p.Next(0)
	testutil.Want(t, "payload", string(e.Payload), "x")
}

func TestOnlyAVoteOmitsTheMemberInItsPayload(t *testing.T) {
	for name, want := range map[string]string{"restart": "[n00000 n00001]", QueryConflict: "[n00000]"} {
		q := newQueries(t)
		id, _ := ask(t, q, QueryParams{Name: name, Payload: []byte("n00001")}, cluster(2))
		testutil.Want(t, name, fmt.Sprint(q.Outstanding(id)), want)
	}
}

func TestResponseMayFollowTheReportOfALongerOne(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{}, cluster(1))
	report := ResponseMessage{LTime: id.LTime, ID: id.ID, From: []byte("n00000"), Flags: FlagTooLarge, Payload: []byte("why")}
	testutil.Require(t, q.HandleResponse(start, AppendResponse(nil, &report)))
	u, _ := q.Next()
	testutil.Want(t, "report", u.Kind == UpdateTooLarge && string(u.Payload) == "why", true)
	handleReply(t, q, 0, id, "n00000", []byte("x"))
	wantUpdates(t, q, "n00000: x", "end complete expected=1 acks=0 responses=1")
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
	_, err := q.Receive(start, AppendQuery(nil, &QueryMessage{LTime: 1, ID: 1}), nil)
	wantError(t, "another query", err, ErrLTimeFull)
	testutil.Want(t, "counter", q.Stats().MomentFull, 1)
}

func TestOnlyAQueryWithNamesIsNamed(t *testing.T) {
	m := received()
	testutil.Want(t, "for all", receive(t, newQueries(t), m).Named, false)
	m.Filters = [][]byte{appendNodeFilter(nil, []string{"n00000"})}
	testutil.Want(t, "for one", receive(t, newQueries(t), m).Named, true)
}

func TestAnotherNameAtTheLocalAddressGetsNoReply(t *testing.T) {
	q, m := newQueries(t, func(c *QueryConfig) { c.HeldMax, c.Known = 0, func(string, netip.AddrPort) bool { return false } }), received()
	m.Addr = addrOf(0).Addr().AsSlice()
	r, _ := q.Respond(start, receive(t, q, m).Event.QueryID(), nil)
	testutil.Want(t, "length of the reply", len(r.Message), 0)
}

func TestRetriesNeedAPeerAndAnInterval(t *testing.T) {
	for node, interval := range map[string]time.Duration{"n00000": time.Millisecond, "n00001": 0} {
		q := newQueries(t, func(c *QueryConfig) { c.GossipInterval = interval })
		q.Send(start, &QueryParams{Nodes: []string{node}, Timeout: time.Second}, cluster(2), random())
		testutil.Want(t, "deadline", q.NextDeadline(), start.Add(time.Second))
	}
}

func TestFinishedEventsAreNotRepeatedAfterAnEviction(t *testing.T) {
	for _, before := range []uint64{0, 1} {
		u := newUser(t, func(c *UserConfig) { c.RememberedBytesMax = 2 * (eventBytes + 1) })
		u.Resume(before, []EventKey{keyOf(9, "z", nil)})
		for ltime := range uint64(4) {
			arrive(u, 1+ltime, "a")
		}
		testutil.Want(t, "delivered again", arrive(u, 9, "z").Deliver, false)
	}
}

func TestEventsThatLeaveTheWindowAreRemovedButNotEvicted(t *testing.T) {
	u := newUser(t, func(c *UserConfig) { c.Window = 4 })
	for ltime := range uint64(20) {
		arrive(u, 1+ltime, "a")
	}
	testutil.Want(t, "sum of the old events, and evictions", fmt.Sprint(u.Sum(0, 17), u.Stats().Evicted), "0 0")
	testutil.Want(t, "head of a push/pull with 4 slots", u.AppendReplay(nil)[0], 0x94)
	m, _ := decodeFetch(u.AppendFetch(nil, FetchRequest{}))
	testutil.Want(t, "start of a fetch", m.from, 17)
}

func TestSetBackClockRepeatsNoEvictedOrIgnoredEvent(t *testing.T) {
	setBack := func(u *UserEvents) {
		u.FollowClock(1 << 40)
		u.FollowClock(20)
		testutil.Want(t, "outcome", u.FollowClock(20), lamport.SetBack)
	}
	u := newUser(t, func(c *UserConfig) { c.RememberedBytesMax = 2 * (eventBytes + 1) })
	for ltime := range uint64(4) {
		arrive(u, 1+ltime, "a")
	}
	setBack(u)
	testutil.Want(t, "evicted event is delivered", arrive(u, 1, "a").Deliver, false)
	u = newUser(t)
	u.IgnoreBefore(10)
	setBack(u)
	testutil.Want(t, "ignored event is delivered", arrive(u, 9, "a").Deliver, false)
}

func TestEventWithoutCoalesceIsNotCollected(t *testing.T) {
	c := NewUserCoalescer(time.Second, time.Second)
	c.Push(start, Event{Type: User, LTime: 1})
	_, delivered := c.Next()
	testutil.Want(t, "delivered", delivered, true)
}

func TestOwnEventIsNotSharedAfterTheClockIsSetBack(t *testing.T) {
	a := newAged().at(100)
	a.coalescer.SetShared(1 << 40)
	a.coalescer.SetBack(1)
	a.deploy("new")
	e, _, _ := a.MergeMessage(&UserMessage{LTime: 7, Name: []byte("deploy"), Coalesce: true, Age: 5000})
	testutil.Want(t, "replaced events", len(a.coalescer.Add(start, e)), 1)
}

func TestOnlyItsPredecessorOrADeadlineReleasesAnEvent(t *testing.T) {
	r := NewReorderBuffer(time.Second)
	r.Advance(2)
	r.PushAfter(start, Event{LTime: 2}, predecessorOf(&UserMessage{LTime: 2, After: 1 << 16}))
	r.Push(start.Add(1), Event{LTime: 3})
	_, delivered := r.Next()
	testutil.Want(t, "delivered after another event", delivered, false)
	r.HandleDeadline(start.Add(time.Second))
	testutil.Want(t, "the next event still waits", r.NextDeadline().IsZero(), true)
}

func TestTruncatedMessagesAreErrors(t *testing.T) {
	direct, _ := newQueries(t).AppendDirect(nil, []byte("payload"))
	_, _, err := DecodeDirect(direct[:len(direct)-1])
	testutil.Want(t, "direct message", errors.As(err, new(*DecodeError)), true)
	u := newUser(t)
	reply := appendFetch(nil, &fetchMessage{events: [][]byte{AppendUser(nil, userAt(1, "a"))}})
	f, err := u.MergeFetched(reply[:len(reply)-1])
	testutil.Want(t, "fetched events", fmt.Sprint(len(f.Events), errors.As(err, new(*DecodeError))), "0 true")
}

func TestNegativeNumbersAreNoStatusAndNoPort(t *testing.T) {
	m, _ := DecodeVote([]byte("\x06\x82\xa6Status\x01\xa6Status\xff"))
	testutil.Want(t, "status", m.Status, StatusNone)
	relay, _ := decodeRelay(appendRelay(nil, &relayMessage{IP: addrOf(1).Addr().AsSlice(), Port: -1}))
	testutil.Want(t, "destination", relay.Dest(), netip.AddrPort{})
}

func TestOpenRepetitionsAndClassesHaveACost(t *testing.T) {
	for _, pattern := range []string{"a{500,}", `\pL`} {
		_, _, err := CompilePattern(pattern, 500)
		testutil.Want(t, pattern+" is rejected", err != nil, true)
	}
}

func TestIgnoredEventsMayArriveInAnyOrder(t *testing.T) {
	a := newAged()
	a.MergeMessage(&UserMessage{LTime: 9, Age: 5000})
	a.MergeMessage(&UserMessage{LTime: 5, Age: 5000})
	testutil.Want(t, "end of the ignored times", a.IgnoredBefore(), 10)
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

func TestMemberThatFailsAgainIsNotUpdated(t *testing.T) {
	c, before, after := NewCoalescer(time.Second, time.Second), cluster(1)[0], cluster(1)[0]
	after.Addr = addrOf(9)
	c.Push(start, Change{Member: after, Type: MemberJoin, Last: MemberFailed, Before: before})
	c.Push(start, Change{Member: after, Type: MemberFailed, Last: MemberJoin})
	c.Flush()
	if e, ok := c.Next(); ok {
		t.Errorf("got the event %v, want none", e.Type)
	}
}

func TestNewestEventStillReplacesOthersAfterAnOlderOne(t *testing.T) {
	for _, uptime := range []int{0, 100} {
		a := newAged().at(uptime)
		a.SetReplay(ReplayAll)
		for _, m := range []UserMessage{{LTime: 1, Age: 1000}, {LTime: 9, Age: 20_000}, {LTime: 1, Age: 10_000}} {
			m.Coalesce, m.Payload = true, fmt.Append(nil, m.Age)
			e, _, _ := a.MergeMessage(&m)
			a.deliver(e)
		}
		testutil.Want(t, "delivered ages", fmt.Sprint(a.got), "[1000 20000]")
	}
}

func TestCoalescerReportsWhatItDrops(t *testing.T) {
	c := NewUserCoalescer(time.Second, time.Second)
	var dropped []uint64
	for _, ltime := range []uint64{2, 3, 1} {
		for _, e := range c.Add(start, Event{Type: User, Coalesce: true, LTime: ltime}) {
			dropped = append(dropped, e.LTime)
		}
	}
	testutil.Want(t, "dropped", fmt.Sprint(dropped), "[2 1]")
}

func TestRetryWaitsForItsIntervalAndIsCounted(t *testing.T) {
	q := newQueries(t)
	q.Send(start, &QueryParams{Nodes: []string{"n00001"}}, cluster(2), random())
	_, _, early := q.NextRetry(q.NextDeadline().Add(-1))
	_, _, due := q.NextRetry(q.NextDeadline())
	testutil.Want(t, "retries and their counter", fmt.Sprint(early, due, q.Stats().Repeated), "false true 1")
}

func TestGossipedQueryRequestsAcksOnlyIfAsked(t *testing.T) {
	for _, ack := range []bool{false, true} {
		_, b := ask(t, newQueries(t), QueryParams{Ack: ack}, cluster(2))
		m, _ := DecodeQuery(b)
		testutil.Want(t, "flag", m.Flags&FlagAck != 0, ack)
	}
}

func TestReplyWithoutAnAddressIsNotHeld(t *testing.T) {
	q, m := newQueries(t, func(c *QueryConfig) { c.HeldMax = 1 }), received()
	m.Addr = nil
	_, err := q.Respond(start, receive(t, q, m).Event.QueryID(), nil)
	wantError(t, "response", err, ErrNotMember)
}

func TestMissingPayloadStaysNil(t *testing.T) {
	testutil.Want(t, "is nil", arrive(newUser(t), 1, "a").Event.Payload == nil, true)
}

func TestPushPullHasEachPayloadAndOneTime(t *testing.T) {
	a := newAged()
	a.deploy("v1")
	a.deploy("v2")
	for _, text := range []string{"\xa7Payload\xa2v1", "\xa7Payload\xa2v2", "\xa4Time"} {
		testutil.Want(t, strconv.Quote(text), strings.Count(string(a.AppendReplay(nil)), text), 1)
	}
}

func TestEventDoesNotWaitForAnIgnoredPredecessor(t *testing.T) {
	u := newUser(t)
	u.IgnoreBefore(5)
	a, _ := u.Arrive(AppendUser(nil, &UserMessage{LTime: 5, After: 1 << 16}))
	testutil.Want(t, "predecessor", a.After, Predecessor{})
}

func TestReorderBufferWaitsUntilItsFirstDeadlineOrASetBack(t *testing.T) {
	r := NewReorderBuffer(time.Second)
	r.Push(start, Event{LTime: 20})
	r.Push(start.Add(1), Event{LTime: 10})
	testutil.Want(t, "deadline", r.NextDeadline(), start.Add(time.Second))
	r.SetBack(2)
	r.Push(start, Event{LTime: 3})
	var delivered []uint64
	for e, ok := r.Next(); ok; e, ok = r.Next() {
		delivered = append(delivered, e.LTime)
	}
	testutil.Want(t, "delivered", fmt.Sprint(delivered), "[10 20]")

	r = NewReorderBuffer(0)
	r.Push(start, Event{LTime: 20})
	_, ok := r.Next()
	testutil.Want(t, "delivered without a timeout", ok, true)
}

func TestClockAtItsMaximumRejectsWhatItCannotTellApart(t *testing.T) {
	u := newUser(t, func(c *UserConfig) { c.RememberedBytesMax = eventBytes + 1 })
	u.clock = lamport.ClockAt(math.MaxUint64)
	for i, name := range []string{"a", "a", "b"} {
		_, _, err := u.Send(PendingEvent{Name: name})
		testutil.Want(t, fmt.Sprint("event ", i, " is rejected"), errors.Is(err, ErrLTimeFull), i > 0)
	}
}

func TestMessagesOfAnotherKindAreErrors(t *testing.T) {
	_, _, err := DecodeDirect(AppendQuery(nil, new(received())))
	wantError(t, "query as a direct message", err, ErrNotApplication)
	_, err = DecodeVote([]byte{byte(TypeUser), 0xc0})
	testutil.Want(t, "event as a vote", errors.As(err, new(*DecodeError)), true)
}

func TestTruncatedListOfNamesMatchesNoMember(t *testing.T) {
	filter := appendNodeFilter(nil, []string{"a", "other"})
	testutil.Want(t, "matches", matches(new(matcher), [][]byte{filter[:len(filter)-1]}, "a", nil), false)
}

func TestNumberOfAbsentMembersIsOmittedIfItDoesNotFit(t *testing.T) {
	plain := AppendKeyResponse(nil, &KeyResponse{Result: true})
	got := KeyResponse{Result: true, Absent: 1, Failed: []string{"a"}}.TruncatedNames(ResponseMessage{}, responseSize(ResponseMessage{}, plain))
	testutil.Want(t, "payload", string(got), string(plain))
}

func TestClearedPacerSendsNothing(t *testing.T) {
	var p Pacer
	p.Push(PendingEvent{Name: "a"})
	cleared := p.Clear()
	_, sent := p.Next(0)
	testutil.Want(t, "cleared and sent", fmt.Sprint(cleared, sent), "1 false")
}

func TestFlushEndsTheWindowOfUserEvents(t *testing.T) {
	c := NewUserCoalescer(time.Second, time.Second)
	c.Push(start, Event{Type: User, Coalesce: true})
	c.Flush()
	testutil.Want(t, "deadline", c.NextDeadline(), time.Time{})
}

func TestReplyToAFetchIsBoundedInEvents(t *testing.T) {
	u, peer := newUser(t), newUser(t)
	for ltime := range uint64(fetchEventsMax + 1) {
		arrive(peer, 1+ltime, "a")
	}
	u.FollowClock(peer.Time())
	reply, _, _ := peer.AppendFetchReply(nil, u.AppendFetch(nil, FetchRequest{}))
	f, _ := u.MergeFetched(reply)
	testutil.Want(t, "events", len(f.Events), fetchEventsMax)
}

func TestFailedMembersDoNotProlongAQuery(t *testing.T) {
	q, members := newQueries(t), cluster(20)
	for _, m := range members[2:] {
		m.Status = StatusFailed
	}
	ask(t, q, QueryParams{}, members)
	testutil.Want(t, "timeout", q.NextDeadline().Sub(start), 3200*time.Millisecond)
}
