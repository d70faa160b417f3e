package eventbus

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/eventbus/lamport"
	"serf/sim/testutil"
)

func TestDefaultTimeoutVectors(t *testing.T) {
	var vs []limitVector
	testutil.ReadVectors(t, "limits.json", &vs)
	for _, v := range vs {
		if v.Kind != "query_timeout" {
			continue
		}
		for interval, want := range map[int64]int64{200: v.LanMS, 500: v.WanMS, 100: v.LocalMS} {
			got := defaultQueryTimeout(time.Duration(interval)*time.Millisecond, 16, v.N)
			if got.Milliseconds() != want {
				t.Errorf("%s at %d ms: got %s, want %d ms", v.Name, interval, got, want)
			}
		}
	}
}

func TestQueryMessageHasAllParameters(t *testing.T) {
	members := cluster(12)
	members[3] = &Member{Name: members[3].Name, Status: StatusFailed}
	q := newQueries(t)
	id, b := ask(t, q, QueryParams{
		Name: "uptime", Payload: []byte("p"), Nodes: []string{"n00001"}, Tags: map[string]string{"b": "2", "a": "1"}, Ack: true, RelayFactor: 3,
	}, members)
	m, err := DecodeQuery(b)
	if err != nil {
		t.Fatal(err)
	}
	filters := [][]byte{appendNodeFilter(nil, []string{"n00001"}), appendTagFilter(nil, "a", "1"), appendTagFilter(nil, "b", "2")}
	if m.LTime != 1 || (QueryID{m.LTime, m.ID}) != id || m.ID > math.MaxInt32 || m.Source() != addrOf(0) || string(m.SourceNode) != "n00000" ||
		m.Flags != FlagAck|FlagTooLarge || m.RelayFactor != 3 || m.Timeout != 6400*time.Millisecond || string(m.Name) != "uptime" || string(m.Payload) != "p" ||
		!slices.EqualFunc(m.Filters, filters, slices.Equal) {
		t.Errorf("got %+v", m)
	}
	if at := q.NextDeadline(); !at.Equal(start.Add(m.Timeout)) {
		t.Errorf("ends at %v, want after %v", at, m.Timeout)
	}
}

func TestConcurrentQueriesHaveDifferentIDs(t *testing.T) {
	q, members := newQueries(t), cluster(2)
	first, _ := ask(t, q, QueryParams{Name: "a"}, members)
	second, _ := ask(t, q, QueryParams{Name: "b"}, members)
	if first.LTime == second.LTime {
		t.Fatalf("both at %d", first.LTime)
	}
	handleReply(t, q, 0, QueryID{first.LTime, first.ID + 1}, "n00001", []byte("of another query"))
	handleReply(t, q, 0, first, "n00001", []byte("1"))
	handleReply(t, q, 0, second, "n00001", []byte("2"))
	wantUpdates(t, q, "n00001: 1", "n00001: 2")
	if got := q.Stats().AnswerLate; got != 1 {
		t.Errorf("AnswerLate is %d, want 1", got)
	}
}

func TestQueryEndsWhenAllHaveResponded(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: "uptime"}, cluster(3))
	handleReply(t, q, time.Millisecond, id, "n00002", []byte("2"))
	handleReply(t, q, time.Millisecond, id, "n00000", []byte("0"))
	handleReply(t, q, time.Millisecond, id, "n00002", []byte("again"))
	wantUpdates(t, q, "n00002: 2", "n00000: 0")
	handleReply(t, q, time.Millisecond, id, "n00001", []byte(""))
	wantUpdates(t, q, "n00001: ", "end complete expected=3 acks=0 responses=3")
	handleReply(t, q, time.Millisecond, id, "n00001", []byte("late"))
	wantUpdates(t, q)
	if s := q.Stats(); !q.NextDeadline().IsZero() || q.running.len() != 0 || s.ResponseDuplicate != 1 || s.AnswerLate != 1 || s.CompletedEarly != 1 {
		t.Errorf("%d running, %+v", q.running.len(), s)
	}
}

func TestQueryWithAcksWaitsForThem(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: "uptime", Ack: true}, cluster(2))
	handleReply(t, q, 0, id, "n00000", nil)
	handleReply(t, q, 0, id, "n00001", []byte("1"))
	handleReply(t, q, 0, id, "n00000", []byte("0"))
	wantUpdates(t, q, "ack n00000", "n00001: 1", "n00000: 0")
	handleReply(t, q, 0, id, "n00000", nil)
	handleReply(t, q, 0, id, "n00001", nil)
	wantUpdates(t, q, "ack n00001", "end complete expected=2 acks=2 responses=2")
}

func TestPingEndsWithTheLastAck(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: QueryPing, Ack: true}, cluster(2))
	handleReply(t, q, 0, id, "n00000", nil)
	handleReply(t, q, 0, id, "n00001", nil)
	wantUpdates(t, q, "ack n00000", "ack n00001", "end complete expected=2 acks=2 responses=0")
}

// Members do not vote on their own name.
func TestDisputedNameIsNotExpectedToVote(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: QueryConflict, Payload: []byte("n00000"), MembersOnly: true}, cluster(2))
	handleReply(t, q, 0, id, "invented", []byte("vote"))
	handleReply(t, q, 0, id, "n00001", []byte("vote"))
	wantUpdates(t, q, "n00001: vote", "end complete expected=1 acks=0 responses=1")
	if got := q.Stats().AnswerStrange; got != 1 {
		t.Errorf("AnswerStrange is %d, want 1", got)
	}
}

func TestOnlyMembersThatCanRespondAreExpected(t *testing.T) {
	members := cluster(6)
	for i, s := range map[int]Status{1: StatusFailed, 2: StatusLeft, 3: StatusLeaving} {
		m := *members[i]
		m.Status = s
		members[i] = &m
	}
	for _, c := range []struct {
		what string
		p    QueryParams
		want int
	}{
		{"all", QueryParams{}, 4},
		{"nodes", QueryParams{Nodes: []string{"n00003", "n00001", "n00003", "unknown"}}, 1},
		{"tags", QueryParams{Tags: map[string]string{"role": "^web$"}}, 2},
		{"both", QueryParams{Nodes: []string{"n00003", "n00004"}, Tags: map[string]string{"role": "d"}}, 1},
		{"no member", QueryParams{Tags: map[string]string{"role": "none"}}, 0},
		{"ping without acks", QueryParams{Name: QueryPing}, 0},
	} {
		q := newQueries(t)
		ask(t, q, c.p, members)
		q.HandleDeadline(q.NextDeadline())
		wantUpdates(t, q, fmt.Sprintf("end timeout expected=%d acks=0 responses=0", c.want))
	}
}

// Members of Serf protocol 2 announce only the tag "role", but match filters against all their
// tags.
func TestMembersWithUnknownTagsAreExpected(t *testing.T) {
	members := cluster(4)
	members[0].Tags = map[string]string{"role": "web", "dc": "east"}
	members[1].Versions[5], members[2].Versions[5] = 2, 2
	for _, c := range []struct {
		tags map[string]string
		want int
	}{
		{map[string]string{"dc": "east"}, 3},
		{map[string]string{"role": "web"}, 2},
	} {
		q := newQueries(t)
		ask(t, q, QueryParams{Tags: c.tags}, members)
		q.HandleDeadline(q.NextDeadline())
		wantUpdates(t, q, fmt.Sprintf("end timeout expected=%d acks=0 responses=0", c.want))
	}
}

// Members that are not in the table yet may respond.
func TestQueryWithoutExpectedMembersWaits(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: "uptime", Nodes: []string{"newcomer"}}, cluster(2))
	handleReply(t, q, 0, id, "newcomer", []byte("here"))
	wantUpdates(t, q, "newcomer: here")
	q.HandleDeadline(q.NextDeadline())
	wantUpdates(t, q, "end timeout expected=0 acks=0 responses=1")
}

func TestWaitFullWaitsForTheTimeout(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: "uptime", WaitFull: true, Timeout: time.Second}, cluster(1))
	handleReply(t, q, 0, id, "n00000", []byte("0"))
	q.MemberDeparted("n00000")
	q.HandleDeadline(start.Add(time.Second - 1))
	wantUpdates(t, q, "n00000: 0")
	handleReply(t, q, time.Second, id, "other", []byte("after the end"))
	q.HandleDeadline(start.Add(time.Second))
	wantUpdates(t, q, "end timeout expected=1 acks=0 responses=1")
}

func TestQueryDoesNotWaitForDepartedMember(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: QueryListKeys}, cluster(3))
	q.MemberDeparted("n00002")
	q.MemberDeparted("n00002")
	q.MemberDeparted("unknown")
	handleReply(t, q, 0, id, "n00000", []byte("0"))
	handleReply(t, q, 0, id, "n00002", []byte("not dead"))
	wantUpdates(t, q, "n00000: 0", "n00002: not dead")
	q.MemberDeparted("n00001")
	wantUpdates(t, q, "end complete expected=3 acks=0 responses=2")
}

func TestDepartureEndsEveryQueryThatWaitsOnlyForThatMember(t *testing.T) {
	q := newQueries(t)
	for range 3 {
		ask(t, q, QueryParams{Name: "uptime"}, cluster(1))
	}
	q.MemberDeparted("n00000")
	const end = "end complete expected=1 acks=0 responses=0"
	wantUpdates(t, q, end, end, end)
}

func TestCancelledQueryEnds(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: "uptime"}, cluster(3))
	q.Cancel(id)
	q.Cancel(id)
	handleReply(t, q, 0, id, "n00000", []byte("0"))
	wantUpdates(t, q, "end cancelled expected=3 acks=0 responses=0")
}

// HashiCorp Serf accepts as many responses as there were members at the start.
func TestMemberThatJoinedDuringAQueryCanRespond(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: "uptime"}, cluster(2))
	for i := range 5 { // repeated replies do not count
		handleReply(t, q, 0, id, "n00000", fmt.Append(nil, i))
	}
	handleReply(t, q, 0, id, "new", []byte("2"))
	handleReply(t, q, 0, id, "n00001", []byte("1"))
	wantUpdates(t, q, "n00000: 0", "new: 2", "n00001: 1", "end complete expected=2 acks=0 responses=3")
}

// Replies are not authenticated. Where names count, in votes and key operations, only members are
// accepted, each once.
func TestVotesOfNonMembersAreIgnored(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: QueryConflict, Payload: []byte("n00000"), MembersOnly: true}, cluster(3))
	handleReply(t, q, 0, QueryID{id.LTime, id.ID + 1}, "n00001", []byte("guessed"))
	for i := range 10 {
		handleReply(t, q, 0, id, fmt.Sprint("forged", i), []byte("theirs"))
		handleReply(t, q, 0, id, "n00001", fmt.Append(nil, i))
	}
	handleReply(t, q, 0, id, "n00002", []byte("ours"))
	wantUpdates(t, q, "n00001: 0", "n00002: ours", "end complete expected=2 acks=0 responses=2")
	if s := q.Stats(); s.AnswerStrange != 10 || s.ResponseDuplicate != 9 || s.AnswerLate != 1 {
		t.Errorf("AnswerStrange, ResponseDuplicate and AnswerLate are %d, %d and %d, want 10, 9 and 1", s.AnswerStrange, s.ResponseDuplicate, s.AnswerLate)
	}
}

func TestRepliesOfNonMembersAreBounded(t *testing.T) {
	q := newQueries(t, func(c *QueryConfig) { c.StrangersMax = 3 })
	id, _ := ask(t, q, QueryParams{Name: "uptime", Ack: true}, cluster(2))
	for i := range 10 {
		name := fmt.Sprint("invented", i)
		handleReply(t, q, 0, id, name, []byte("x"))
		handleReply(t, q, 0, id, name, nil)
		handleReply(t, q, 0, id, name, nil)
	}
	if got := len(updates(q)); got != 6 {
		t.Errorf("%d answers delivered, want 6", got)
	}
	if s := q.Stats(); s.AnswerStrange != 21 || s.AckDuplicate != 3 {
		t.Errorf("got %+v, want AnswerStrange 21 and AckDuplicate 3", s)
	}
}

func TestUnrequestedAckIsIgnored(t *testing.T) {
	q := newQueries(t)
	id, _ := ask(t, q, QueryParams{Name: "uptime"}, cluster(2))
	handleReply(t, q, 0, id, "n00000", nil)
	wantUpdates(t, q)
	if got := q.Stats().AckUnwanted; got != 1 {
		t.Errorf("%d unwanted, want 1", got)
	}
}

func TestRunningQueriesAreBounded(t *testing.T) {
	q := newQueries(t, func(c *QueryConfig) { c.RunningMax = 2 })
	ask(t, q, QueryParams{Name: "a"}, cluster(1))
	ask(t, q, QueryParams{Name: "b"}, cluster(1))
	_, _, err := q.Start(start, &QueryParams{Name: "c"}, cluster(1), random())
	wantError(t, "third", err, ErrQueriesFull)
	if q.Time() != 3 {
		t.Errorf("clock %d, want 3: a refused query moved it", q.Time())
	}
	if got := q.Stats().RunningRefused; got != 1 {
		t.Errorf("%d queries were refused, want 1", got)
	}
}

func TestQueryTooLargeToGossipIsRejected(t *testing.T) {
	q := newQueries(t, func(c *QueryConfig) { c.BytesMax = 4096 })
	_, _, err := q.Start(start, &QueryParams{Name: "a", Payload: make([]byte, 1400)}, nil, random())
	wantError(t, "Start", err, ErrTooLarge)
	if !strings.Contains(fmt.Sprint(err), "> 1395 bytes") {
		t.Errorf("got %v, want the limit in it", err)
	}
	_, _, err = q.Start(start, &QueryParams{Name: "a\x00"}, nil, random())
	wantError(t, "name", err, ErrName)
}

func TestExpressionsOfAQueryThatIsTooLargeAreNotCompiled(t *testing.T) {
	q := newQueries(t)
	tags := make(map[string]string)
	for i := range 100 {
		tags[fmt.Sprint(i)] = fmt.Sprintf("^a{%d}$", i)
	}
	_, _, err := q.Start(start, &QueryParams{Name: "a", Tags: tags}, nil, random())
	wantError(t, "Start", err, ErrTooLarge)
	if n := len(q.matcher.expressions); n > 0 {
		t.Errorf("%d expressions were compiled", n)
	}
}

func TestQueriesEndInOrderOfTheirDeadlines(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q, err := NewQueries(DefaultQuery())
		if err != nil {
			t.Fatal(err)
		}
		type running struct {
			id QueryID
			at time.Duration
		}
		var model []running
		for range rapid.IntRange(0, 20).Draw(t, "queries") {
			timeout := time.Duration(rapid.IntRange(1, 9).Draw(t, "timeout")) * time.Second
			id, _, err := q.Start(start, &QueryParams{Name: "x", Timeout: timeout}, nil, random())
			if err != nil {
				t.Fatal(err)
			}
			model = append(model, running{id, timeout})
		}
		slices.SortStableFunc(model, func(a, b running) int { return cmp.Compare(a.at, b.at) })
		for _, want := range model {
			if got := q.NextDeadline(); q.running.byID[want.id] != nil && !got.Equal(start.Add(want.at)) {
				t.Fatalf("next deadline after %s, want %s", got.Sub(start), want.at)
			}
			q.HandleDeadline(start.Add(want.at))
		}
		for _, want := range model {
			if u, ok := q.Next(); !ok || u.Kind != UpdateEnd || u.Query != want.id {
				t.Fatalf("got %+v, %v, want the end of %v", u, ok, want.id)
			}
		}
	})
}

// In any order of replies, a query reports each reply once and ends with the last.
func TestCollectorAgreesWithModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q, members := newQueriesOf(t), cluster(rapid.IntRange(1, 6).Draw(t, "members"))
		acks := rapid.Bool().Draw(t, "acks")
		id, _, err := q.Start(start, &QueryParams{Name: "x", Ack: acks}, members, random())
		if err != nil {
			t.Fatal(err)
		}
		delivered, gone := make(map[string]bool), make(map[string]bool)
		for range rapid.IntRange(0, 40).Draw(t, "steps") {
			who := rapid.SampledFrom(members).Draw(t, "who").Name
			what := rapid.SampledFrom([]string{"ack", "response", "lost"}).Draw(t, "what")
			isNew := what != "lost" && !delivered[what+who] && (acks || what == "response") && q.running.len() > 0
			switch m := (ResponseMessage{LTime: id.LTime, ID: id.ID, From: []byte(who), Payload: []byte{}}); what {
			case "lost":
				q.MemberDeparted(who)
				gone[who] = true
			case "ack":
				m.Flags = FlagAck
				fallthrough
			default:
				if err := q.HandleResponse(start, AppendResponse(nil, &m)); err != nil {
					t.Fatal(err)
				}
				delivered[what+who] = delivered[what+who] || isNew
			}
			over := q.running.len() == 0
			if got := len(updates(q)); (got > 0 && !isNew && !over) || (isNew && got == 0) {
				t.Fatalf("%s of %s: %d updates, isNew %v", what, who, got, isNew)
			}
			whole := !slices.ContainsFunc(members, func(m *Member) bool {
				return !gone[m.Name] && !(delivered["response"+m.Name] && (!acks || delivered["ack"+m.Name]))
			})
			if over != whole {
				t.Fatalf("%s of %s: query ended %v, all have replied %v", what, who, over, whole)
			}
			if over {
				return
			}
		}
	})
}

// newQueriesOf is newQueries for rapid.T.
func newQueriesOf(t *rapid.T) *Queries {
	cfg := DefaultQuery()
	cfg.Name, cfg.Source = "n00000", addrOf(0)
	q, err := NewQueries(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

func TestForgedQueryTimeIsRejected(t *testing.T) {
	for _, ltime := range []uint64{math.MaxUint64, lamport.AheadMax + 3} {
		q := newQueries(t)
		_, err := q.ReceiveAfter(start, AppendQuery(nil, &QueryMessage{LTime: ltime}), nil, 0)
		wantError(t, "forged", err, ErrLTime)
		if q.Time() != 1 {
			t.Errorf("a forged clock was accepted: %d", q.Time())
		}
	}
}

func TestConfigurationIsChecked(t *testing.T) {
	if err := (&QueryConfig{GossipInterval: -1, TimeoutMult: -1}).Validate(); strings.Count(fmt.Sprint(err), "\n") != 5 {
		t.Errorf("got %v, want all six problems", err)
	}
	if err := (&UserConfig{BytesMax: UserBytesMax + 1}).Validate(); err == nil || !strings.HasPrefix(err.Error(), "user event size limit exceeds limit of 9216 bytes") {
		t.Errorf("got %v", err)
	}
	if _, err := NewUserEvents(UserConfig{}); err == nil {
		t.Error("NewUserEvents accepted the zero configuration")
	}
	if _, err := NewQueries(QueryConfig{}); err == nil || errors.Is(err, ErrTooLarge) {
		t.Errorf("NewQueries with the zero configuration: got %v", err)
	}
}

func TestEachQueryAndReplyIsCountedByItsOutcome(t *testing.T) {
	q := newQueries(t, func(c *QueryConfig) {
		c.Window, c.OpenMax, c.StrangersMax, c.RunningMax = 10, 2, 0, 2
		c.Known = func(node string, _ netip.AddrPort) bool { return node == "n00001" }
	})
	q.IgnoreBefore(3)
	query := func(change func(*QueryMessage)) func() {
		return func() { m := received(); change(&m); q.ReceiveAfter(start, AppendQuery(nil, &m), nil, 0) }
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
		{func() { q.ReceiveAfter(start, []byte{4}, nil, 0) }, "Malformed"},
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

func TestOnlyAVoteOmitsTheMemberInItsPayload(t *testing.T) {
	for name, want := range map[string][]string{
		"restart":     {"n00000", "n00001"},
		QueryConflict: {"n00000"},
	} {
		q := newQueries(t)
		id, _ := ask(t, q, QueryParams{Name: name, Payload: []byte("n00001")}, cluster(2))
		testutil.WantList(t, name, memberNames(q.Outstanding(id)), want...)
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

func TestGossipedQueryRequestsAcksOnlyIfAsked(t *testing.T) {
	for _, ack := range []bool{false, true} {
		_, b := ask(t, newQueries(t), QueryParams{Ack: ack}, cluster(2))
		m, _ := DecodeQuery(b)
		testutil.Want(t, "flag", m.Flags&FlagAck != 0, ack)
	}
}

func TestFailedMembersDoNotProlongAQuery(t *testing.T) {
	q, members := newQueries(t), cluster(20)
	for _, m := range members[2:] {
		m.Status = StatusFailed
	}
	ask(t, q, QueryParams{}, members)
	testutil.Want(t, "timeout", q.NextDeadline().Sub(start), 3200*time.Millisecond)
}

func TestUpdatesOfConcurrentQueriesNameTheirOwnQuery(t *testing.T) {
	q, members := newQueries(t), cluster(3)
	a, _ := ask(t, q, QueryParams{Name: "a", Ack: true}, members)
	b, _ := ask(t, q, QueryParams{Name: "b"}, members)
	handleReply(t, q, 0, b, "n00001", []byte("x"))
	handleReply(t, q, 0, a, "n00001", nil)
	tooLarge := ResponseMessage{LTime: b.LTime, ID: b.ID, From: []byte("n00002"), Flags: FlagTooLarge}
	testutil.Require(t, q.HandleResponse(start, AppendResponse(nil, &tooLarge)))
	for _, want := range []QueryUpdate{
		{Kind: UpdateResponse, Query: b, From: "n00001"}, {Kind: UpdateAck, Query: a, From: "n00001"}, {Kind: UpdateTooLarge, Query: b, From: "n00002"},
	} {
		got, _ := q.Next()
		testutil.Want(t, "kind", got.Kind, want.Kind)
		testutil.Want(t, "query", got.Query, want.Query)
		testutil.Want(t, "sender", got.From, want.From)
	}
	testutil.WantList(t, "outstanding for b", memberNames(q.Outstanding(b)), "n00000", "n00002")
}

func TestEachMemberMustMatchAllTagFilters(t *testing.T) {
	q, members := newQueries(t), cluster(5)
	for i, zone := range []string{"a", "a", "b", "b", "a"} {
		members[i].Tags["zone"] = zone
	}
	id, _ := ask(t, q, QueryParams{Name: "q", Tags: map[string]string{"role": "web", "zone": "a"}}, members)
	testutil.WantList(t, "outstanding", memberNames(q.Outstanding(id)), "n00000", "n00004")
}
