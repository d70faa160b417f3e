package query_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/query"
	"serf/membership/internal/spread"
	"serf/membership/snapshot"
	"serf/sim/testutil"
	"serf/swim"
)

type lostNames []string

func (l lostNames) LostNames() []string { return slices.Clone(l) }

type scene struct {
	*parttest.Parts
	t    *testing.T
	qs   *query.Service
	lost *lostNames
}

func newScene(t *testing.T, members int, changes ...func(*env.Settings)) scene {
	p, lost := parttest.New(members, changes...), new(lostNames)
	qs, err := query.New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Gossip, &p.Events, &p.Recorder, lost)
	testutil.Want(t, "error", err, nil)
	return scene{p, t, qs, lost}
}

func key(i int) []byte { return fmt.Appendf(nil, "%016d", i) }

func withKeys(c *env.Settings) { c.Keys = [][]byte{key(1), key(2), key(3)} }

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		s.qs.Fire(s.Now)
		s.qs.FireVote(s.Now)
		s.qs.HandleUpdates(s.Now)
		return s.qs.Deadline()
	})
}

// receive passes a new query of the named member at the address of host.
func (s scene) receive(from string, host int, name string, payload []byte) {
	m := eventbus.QueryMessage{
		LTime: s.qs.Time(), Addr: parttest.Addr(host).Addr().AsSlice(), Port: 1, SourceNode: []byte(from),
		Name: []byte(name), Payload: payload, Timeout: time.Second, Flags: eventbus.FlagNoBroadcast,
	}
	testutil.Want(s.t, "error", s.qs.OnMessage(s.Now, eventbus.AppendQuery(nil, &m)), nil)
	s.run(0)
}

// respond passes the responses of m1, m2, … to the last gossiped query.
func (s scene) respond(payloads ...[]byte) {
	gossiped := s.Gossiped(spread.Queries)
	q, _ := eventbus.DecodeQuery(gossiped[0])
	for i, payload := range payloads {
		m := eventbus.ResponseMessage{LTime: q.LTime, ID: q.ID, From: []byte(parttest.Name(1 + i)), Payload: payload}
		testutil.Want(s.t, "error", s.qs.OnResponse(s.Now, eventbus.AppendResponse(nil, &m)), nil)
	}
	s.run(0)
}

// keyResponse returns the last response that was sent.
func (s scene) keyResponse() eventbus.KeyResponse {
	m, _ := eventbus.DecodeResponse(s.Node.Sent)
	r, err := eventbus.DecodeKeyResponse(m.Payload)
	testutil.Want(s.t, "error", err, nil)
	return r
}

// claim reports that host claims the name of the member.
func (s scene) claim(member, host int, busy bool) {
	info := &swim.Info{Name: parttest.Name(member), Addr: parttest.Addr(host)}
	s.qs.OnConflict(s.Now, &swim.Event{Info: info, Other: info})
	s.qs.StartVote(s.Now, busy)
}

func vote(host int) []byte {
	return eventbus.AppendVote(nil, &eventbus.Member{Name: "m0", Addr: parttest.Addr(host)})
}

func TestVoteStartsOnlyForTheLocalName(t *testing.T) {
	for _, tt := range []struct {
		what   string
		before func(scene)
		member int
		want   string
	}{
		{"local name", func(scene) {}, 0, "Conflicts ConflictVotes; log swim"},
		{"other name", func(scene) {}, 1, "Conflicts; log swim"},
		{"disabled", func(s scene) { s.Settings.EnableNameConflictResolution = false }, 0, "Conflicts; log swim"},
		{"leaving", func(s scene) { s.Env.SetState(env.Leaving) }, 0, "Conflicts; log swim"},
		{"busy", func(scene) {}, 0, "Conflicts; log swim, log dropped"},
		{"during a vote", func(s scene) { s.claim(0, 9, false) }, 0, "Conflicts; log swim"},
		{"soon after a vote", func(s scene) { s.claim(0, 9, false); s.run(20 * time.Second) }, 0, "Conflicts; log swim"},
		{"long after a vote", func(s scene) { s.claim(0, 9, false); s.run(time.Minute) }, 0, "Conflicts ConflictVotes; log swim"},
		{"name is lost", func(s scene) {
			s.claim(0, 9, false)
			s.respond(vote(9), vote(9))
			s.qs.OnClaimantAck(s.Now, parttest.Addr(9))
			s.run(time.Minute)
		}, 0, "Conflicts; log swim"},
	} {
		s := newScene(t, 3)
		tt.before(s)
		s.Forget()
		s.claim(tt.member, 9, tt.what == "busy")
		testutil.Want(t, tt.what, s.Counted()+"; "+s.Did(), tt.want)
	}
}

func TestLostVoteNeedsAnAckOfTheClaimant(t *testing.T) {
	for host, want := range map[int]string{
		9: "ConflictsLost; ping m0@9, log vote, name lost; 3 1 true true",
		8: "; ping m0@9, log vote, expedite 8; 3 1 false false",
	} {
		s := newScene(t, 4)
		s.claim(0, 9, false)
		s.Forget()
		s.qs.OnClaimantAck(s.Now, parttest.Addr(9)) // too early
		s.respond(vote(9), vote(0), vote(9))
		s.qs.OnClaimantAck(s.Now, parttest.Addr(host))
		s.run(time.Second)
		got := fmt.Sprint(s.Counted(), "; ", s.Did(), "; ", s.Notice.Votes, s.Notice.VotesFor, s.Notice.Lost, s.Env.Changed())
		testutil.Want(t, fmt.Sprint("ack of ", host), got, want)
	}
}

func TestSilentClaimantWinsAfterFiveMinutesOfVotes(t *testing.T) {
	for _, tt := range []struct {
		what     string
		interval time.Duration
		hosts    []int // of the claimants, in turn; 0 loses its vote
		lost     bool
	}{
		{"steady", time.Minute, []int{9}, true},
		{"rare", 3 * time.Minute, []int{9}, false},
		{"changing claimants", time.Minute, []int{9, 8}, false},
		{"one vote is won", 35 * time.Second, []int{9, 9, 9, 9, 0}, false},
	} {
		s := newScene(t, 3)
		for i := 0; i < 12 && len(s.Times("name lost")) == 0; i++ {
			host := tt.hosts[i%len(tt.hosts)]
			s.claim(0, max(host, 8), false)
			s.respond(vote(host), vote(host))
			s.run(tt.interval)
		}
		testutil.Want(t, tt.what, fmt.Sprint(s.Times("name lost")), map[bool]string{true: "[6m0s]", false: "[]"}[tt.lost])
	}
}

func TestOnlyAClaimantGetsVotesAtAnotherAddress(t *testing.T) {
	s := newScene(t, 3)
	for _, tt := range []struct {
		from, disputed string
		host           int
		want           string
	}{
		{"m1", "m1", 9, "packet @9"}, {"m1", "m1", 1, "packet @1"}, {"m2", "m1", 9, "log dropped"},
		{"m7", "m7", 9, "log dropped"}, {"m0", "m0", 9, ""}, {"", "m1", 2, "packet @2"}, {"", "m1", 9, "log dropped"},
	} {
		s.receive(tt.from, tt.host, eventbus.QueryConflict, []byte(tt.disputed))
		testutil.Want(t, fmt.Sprint(tt), s.Did(), tt.want)
	}
	s.receive("m1", 9, eventbus.QueryListKeys, nil)
	testutil.Want(t, "other query of the claimant", s.Did(), "log key query, log key refused, log dropped")
}

func TestFailedKeyOperationIsLoggedAndAnswered(t *testing.T) {
	request := func(i int) []byte { return eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(i)}) }
	for _, tt := range []struct {
		change  func(*env.Settings)
		name    string
		payload []byte
		want    string // effects; logged query; message
	}{
		{withKeys, eventbus.QueryUseKey, request(7), "log key query, log key refused, packet @1; _serf_use-key; requested key is not in the keyring"},
		{nil, eventbus.QueryUseKey, request(1), "log key query, log key refused, packet @1; ; No keyring to modify (encryption not enabled)"},
		{withKeys, eventbus.QueryUseKey, []byte{7}, "log key query, packet @1; _serf_use-key; "},
	} {
		s := newScene(t, 2, tt.change)
		s.receive("m1", 1, tt.name, tt.payload)
		testutil.Want(t, tt.name, s.Did()+"; "+s.Notice.Query+"; "+s.keyResponse().Message, tt.want)
		testutil.Want(t, "result", s.keyResponse().Result, false)
	}
	s := newScene(t, 2, withKeys, func(c *env.Settings) { c.QueryResponseSizeLimit = 50 })
	s.receive("m1", 1, eventbus.QueryListKeys, nil)
	testutil.Want(t, "list that cannot fit", s.Did(), "log key query, log dropped")
	s.receive("m1", 1, "_serf_future", nil)
	testutil.Want(t, "unknown query", s.Counted()+s.Did(), "QueryUnknown")
}

func TestOlderMembersAreAskedForManyKeysUnlessOneMayCrash(t *testing.T) {
	for _, tt := range []struct {
		keys      int
		plainAcks uint64
		errors    int
	}{{16, 1, 1}, {17, 0, 1}, {17, 1, 0}} {
		s := newScene(t, 3, withKeys, func(c *env.Settings) {
			for c.Keys = nil; len(c.Keys) < tt.keys; {
				c.Keys = append(c.Keys, fmt.Appendf(nil, "%32d", len(c.Keys)))
			}
		})
		s.Env.SetPlainAcks(tt.plainAcks)
		testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
		s.respond(eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Message: "rejected"}),
			eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Result: true}))
		s.Did()
		testutil.Want(t, fmt.Sprint(tt), s.Done.Keys.NumErr, tt.errors)
		testutil.Want(t, "message of the member that has succeeded", s.Done.Keys.Messages["m2"], "")
	}
}

func TestCheckOfAPlanShowsItsKeyAndItsRival(t *testing.T) {
	s, long := newScene(t, 3, withKeys), strings.Repeat("n", 200)
	s.Table.OnJoin(0, &swim.Info{Name: long, Addr: parttest.Addr(3)})
	check := func(from string, host int, plan string, i int) string {
		s.receive(from, host, eventbus.QueryListKeys, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(i), Plan: plan}))
		refused, r := strings.Contains(s.Did(), "key refused"), s.keyResponse()
		for i, text := range r.Keys {
			k, _ := base64.StdEncoding.DecodeString(text)
			r.Keys[i] = string(bytes.TrimLeft(k, "0"))
		}
		return fmt.Sprint(r.Keys, len(r.Rival), refused)
	}
	testutil.Want(t, "no plan", check("m1", 1, "", 1), "[1 2 3] 0 false")
	testutil.Want(t, "missing key", check("m1", 1, eventbus.QueryUseKey, 7), "[1] 0 true")
	testutil.Want(t, "primary key", check("m1", 1, eventbus.QueryRemoveKey, 1), "[1] 0 true")
	testutil.Want(t, "withdrawal", check("m1", 1, eventbus.KeyPlanNone, 1), "[1] 0 false")
	testutil.Want(t, "use", check(long, 3, eventbus.QueryUseKey, 3), "[1 3] 0 false")
	testutil.Want(t, "removal", check("m2", 2, eventbus.QueryRemoveKey, 3), "[1 3] 128 false")
	s.receive(long, 3, eventbus.QueryInstallKey, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(4)}))
	testutil.Want(t, "removal after another operation", check("m2", 2, eventbus.QueryRemoveKey, 3), "[1 3] 128 false")
	s.receive(long, 3, eventbus.QueryUseKey, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(3)}))
	testutil.Want(t, "removal after the use", check("m2", 2, eventbus.QueryRemoveKey, 3), "[3] 0 true")
}

func TestMalformedPlanGetsTheWholeList(t *testing.T) {
	s := newScene(t, 2, withKeys)
	request := eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(1), Plan: eventbus.QueryUseKey})
	request[1]++ // the map lacks its last field
	s.receive("m1", 1, eventbus.QueryListKeys, request)
	s.Did()
	testutil.Want(t, "keys", len(s.keyResponse().Keys), 3)
}

func TestLastMemberNamesAbsentOnesAfterItHasLeft(t *testing.T) {
	s := newScene(t, 2, withKeys)
	s.Depart(1, false)
	s.Env.SetState(env.Leaving)
	s.Table.OnLeaveIntent(0, 5, "m0", false)
	s.Depart(0, true)
	s.receive("m1", 1, eventbus.QueryListKeys, nil)
	s.Did()
	r := s.keyResponse()
	testutil.Want(t, "failed and left", fmt.Sprint(r.Failed, r.Left), "[m1] [m0]")
}

func TestReportOfALongResponseIsNoResultOfAKeyOperation(t *testing.T) {
	s := newScene(t, 2, withKeys)
	testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
	q, _ := eventbus.DecodeQuery(s.Gossiped(spread.Queries)[0])
	for _, m := range []eventbus.ResponseMessage{
		{Flags: eventbus.FlagTooLarge, Payload: []byte("too large")},
		{Payload: eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Result: true})},
	} {
		m.LTime, m.ID, m.From = q.LTime, q.ID, []byte("m1")
		testutil.Want(t, "error", s.qs.OnResponse(s.Now, eventbus.AppendResponse(nil, &m)), nil)
	}
	s.run(time.Minute)
	testutil.Want(t, "responses and errors", fmt.Sprint(s.Done.Keys.NumResp, s.Done.Keys.NumErr), "2 0")
}

func TestResponsesShareTheNamesOfAbsentMembers(t *testing.T) {
	s := newScene(t, 19, withKeys)
	for _, name := range []string{"a", "b"} { // they precede m0
		s.Table.OnJoin(0, &swim.Info{Name: name})
	}
	s.Table.OnDeparture(0, "b", true, nil)
	for i := range 40 {
		*s.lost = append(*s.lost, fmt.Sprint("x", 49-i))
	}
	s.receive("m1", 1, eventbus.QueryListKeys, nil)
	r := s.keyResponse()
	testutil.Want(t, "list", fmt.Sprint(r.Absent, len(r.Failed), r.Failed[:2], r.Left), "41 24 [x12 x13] [b]")
	s.receive("m1", 1, eventbus.QueryUseKey, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(7)}))
	testutil.Want(t, "change", s.keyResponse().Absent, 41)
}

func TestKeyResultCombinesAllResponses(t *testing.T) {
	s := newScene(t, 7, withKeys)
	s.Depart(5, false)
	s.Depart(6, true)
	testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
	encode := func(r eventbus.KeyResponse) []byte { return eventbus.AppendKeyResponse(nil, &r) }
	s.respond(
		encode(eventbus.KeyResponse{Result: true, Absent: 9, Failed: []string{"y", "x", "m2"}, Left: []string{"m5"}, NotStored: true}),
		encode(eventbus.KeyResponse{Result: true, Absent: 2, Failed: []string{"x"}, Left: []string{"y"}, Message: "note"}),
		encode(eventbus.KeyResponse{}),
		[]byte("junk"),
	)
	testutil.Want(t, "result", s.Did(), "log key query, done 7: 2/5 nodes reported failure")
	r := s.Done.Keys
	testutil.Want(t, "members", fmt.Sprint(r.Failed, r.Left, r.Unnamed, r.NotStored, r.NumResp, len(r.Messages)), "[m5 x] [m6 y] 4 [m1] 5 3")
	testutil.Want(t, "invalid response has a message", r.Messages["m4"] != "", true)
}

func TestKeyListCountsKeysAndFailsIfAMemberIsSilent(t *testing.T) {
	s := newScene(t, 4, withKeys)
	testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
	response := eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Result: true, Keys: []string{"a", "b"}, PrimaryKey: "a"})
	s.respond(response, response)
	s.run(time.Minute)
	testutil.Want(t, "result", s.Did(), "log key query, done 7: 3/4 nodes reported success")
	r := s.Done.Keys
	testutil.Want(t, "members with each key", fmt.Sprint(r.Keys["a"], r.Keys["b"], r.PrimaryKeys["a"], r.PrimaryKeys["b"]), "2 2 2 0")
}

func TestKeyChangeIsAnsweredOnceItIsStored(t *testing.T) {
	for _, err := range []error{nil, errors.New("full")} {
		s := newScene(t, 2, withKeys)
		s.receive("m1", 1, eventbus.QueryInstallKey, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(4)}))
		testutil.Want(t, "before", s.Did(), "log key query, keys")
		s.qs.OnKeysStored(s.Now, 1, err == nil, err)
		s.Did()
		r := s.keyResponse()
		testutil.Want(t, fmt.Sprint("response after ", err), fmt.Sprint(r.Result, r.NotStored), fmt.Sprint(err == nil, err != nil))
	}
}

func TestEachCommandEndsAtTheStop(t *testing.T) {
	s := newScene(t, 3, withKeys)
	testutil.Want(t, "invalid keys", s.qs.SetKeys(1, nil) != nil && s.Did() == "", true)
	s.qs.SetKeys(1, [][]byte{key(5)})
	testutil.Want(t, "unknown generation", s.qs.OnKeysStored(s.Now, 9, true, nil), false)
	s.qs.OnKeysStored(s.Now, 1, false, errors.New("full"))
	testutil.Want(t, "stored keys", s.Did(), "keys, done 1: full")
	s.qs.SetKeys(2, [][]byte{key(6)})
	s.qs.StartKeyOperation(s.Now, 4, eventbus.QueryInstallKey, key(7), 0)
	s.qs.Start(s.Now, 3, &eventbus.QueryParams{Name: "q"})
	s.claim(0, 9, false)
	s.Did()
	s.qs.Cancel(4)
	s.qs.Cancel(9)
	s.run(0)
	s.qs.Stop(s.Now)
	s.run(time.Minute)
	testutil.Want(t, "results", s.Did(), "done 2: membership: shut down, done 3: membership: shut down, done 4: membership: shut down")
}

func TestQueryWaitsOnlyForTheRelayBudgetOfAMixedCluster(t *testing.T) {
	for _, tt := range []struct {
		plain, spent bool
		params       eventbus.QueryParams
		want         string
	}{
		{true, true, eventbus.QueryParams{}, "[200ms]"},
		{true, true, eventbus.QueryParams{Timeout: time.Minute}, "[200ms]"},
		{true, true, eventbus.QueryParams{Timeout: 400 * time.Millisecond}, "[100ms]"},
		{true, true, eventbus.QueryParams{Nodes: []string{"m1"}}, "[]"},
		{true, false, eventbus.QueryParams{}, "[]"},
		{false, true, eventbus.QueryParams{}, "[]"},
	} {
		s := newScene(t, 3)
		if tt.plain {
			s.Env.SetPlainAcks(1)
		}
		if tt.spent {
			s.Gossip.ChargeRelay(0, 1<<20)
		}
		s.qs.Start(s.Now, 1, &tt.params)
		s.run(time.Second)
		testutil.Want(t, fmt.Sprintf("%+v", tt), fmt.Sprint(s.Times("release")), tt.want)
	}
}

func TestQueriesOfOthersUseUpTheRelayBudget(t *testing.T) {
	s := newScene(t, 3)
	s.Env.SetPlainAcks(1)
	for ltime := range uint64(20) {
		m := eventbus.QueryMessage{LTime: 1 + ltime, Name: []byte("q"), Payload: make([]byte, 900), Timeout: time.Second}
		testutil.Want(t, "error", s.qs.OnMessage(s.Now, eventbus.AppendQuery(nil, &m)), nil)
	}
	s.qs.Start(s.Now, 1, &eventbus.QueryParams{})
	s.run(time.Second)
	testutil.Want(t, "delay of the local query", fmt.Sprint(s.Times("release")), "[200ms]")
}

func TestDirectQueryIsGossipedOnceIfItsAckIsMissing(t *testing.T) {
	s := newScene(t, 3)
	_, err := s.qs.Start(s.Now, 1, &eventbus.QueryParams{Name: "\x00"})
	testutil.Want(t, "invalid query", fmt.Sprint(err != nil, s.qs.Running(), s.Did()), "true 0")
	s.qs.Start(s.Now, 1, &eventbus.QueryParams{Nodes: []string{"m1"}})
	testutil.Want(t, "gossiped at first", s.Gossip.Len(spread.Queries), 0)
	s.run(time.Second)
	testutil.Want(t, "packets and gossip", fmt.Sprint(s.Times("packet @1"), s.Gossip.Len(spread.Queries), s.qs.Stats().Repeated), "[0s 200ms 400ms 600ms] 1 3")
	s.Gossip.DropExpired(s.Now.Add(time.Minute))
	testutil.Want(t, "gossip after its timeout", s.Gossip.Len(spread.Queries), 0)
}

func TestClockOfDirectQueriesIsGossipedRarely(t *testing.T) {
	for _, tt := range []struct{ members, plain, want int }{{2, 0, 1}, {2, 1, 18}, {1, 1, 0}} {
		s := newScene(t, tt.members)
		s.Env.SetPlainAcks(uint64(tt.plain))
		for range 70 {
			s.qs.Start(s.Now, 1, &eventbus.QueryParams{Nodes: []string{"m0"}})
			s.Wait(time.Second / 4)
		}
		testutil.Want(t, fmt.Sprint(tt), s.Gossip.Len(spread.Queries), tt.want)
	}
}

func TestBroadcastBeyondTheBudgetGoesToEachMemberOfAMixedCluster(t *testing.T) {
	for _, tt := range []struct {
		members, plain int
		spent          bool
		want           string // error, packets, gossiped messages, and whether all relay them
	}{
		{4, 1, false, "false 0 1 true"}, {4, 0, true, "false 0 1 false"}, {4, 1, true, "false 2 1 false"},
		{70, 1, true, "true 0 0 false"}, {70, 0, true, "false 0 1 false"}, {2, 0, false, "false 0 0 false"},
	} {
		s := newScene(t, tt.members)
		s.Depart(1, false)
		s.Env.SetPlainAcks(uint64(tt.plain))
		if tt.spent {
			s.Gossip.ChargeRelay(0, 1<<20)
		}
		err := s.qs.Broadcast(s.Now, []byte("x"))
		gossiped, relayed := s.Gossiped(spread.Queries), false
		for _, b := range gossiped {
			m, _ := eventbus.DecodeQuery(b)
			relayed = m.Flags&eventbus.FlagNoBroadcast == 0
		}
		testutil.Want(t, fmt.Sprint(tt), fmt.Sprint(err != nil, len(s.Times("packet")), len(gossiped), relayed), tt.want)
		testutil.Want(t, "budget is used", s.Gossip.RelayBacklog(0) > 0, err == nil || tt.spent)
	}
}

func TestMessagesOfApplicationsAreToldApart(t *testing.T) {
	s := newScene(t, 2, func(c *env.Settings) { c.Recovered = new(snapshot.Recovered) })
	direct, _ := s.qs.DirectTo("m0", []byte("x"))
	other := eventbus.AppendQuery(nil, &eventbus.QueryMessage{LTime: 1, Name: []byte("q"), Filters: [][]byte{[]byte("\x01\x82\xa4Expr\xa1(\xa3Tag\xa1t")}})
	got := fmt.Sprint(s.qs.OnDirectMessage(1, nil), s.qs.OnDirectMessage(1, other), s.qs.OnDirectMessage(1, direct))
	testutil.Want(t, "over a stream", got+" "+s.Did(), "false false true message")
	for receiver, want := range map[string]string{"m0": "datagram", "m1": ""} {
		datagram, _ := s.qs.DatagramTo(receiver, make([]byte, s.qs.DatagramBytesMax()))
		testutil.Want(t, "error", s.qs.OnMessage(s.Now, datagram) == nil, receiver == "m0")
		testutil.Want(t, "datagram for "+receiver, s.Did(), want)
	}
	s.qs.OnMessage(s.Now, other)
	testutil.Want(t, "invalid pattern", s.Did()+" "+s.Notice.Query, "log pattern (")
	s.receive("m1", 1, "_serf_application", nil)
	s.receive("m1", 1, "q", nil)
	testutil.Want(t, "recorded before the delivery", s.Did(), "record query clock 2, message, record query clock 3, query q")
}

func TestCancelEndsOnlyItsQuery(t *testing.T) {
	s := newScene(t, 2)
	s.qs.Start(s.Now, 7, &eventbus.QueryParams{Name: "a"})
	s.qs.Start(s.Now, 8, &eventbus.QueryParams{Name: "b"})
	s.qs.Cancel(8)
	s.run(0)
	testutil.Want(t, "results and running queries", fmt.Sprint(s.Times("done 7"), s.Times("done 8"), s.qs.Running()), "[] [0s] 1")
}

func TestOnlyAQueryClockThatIsSetBackIsRecordedAsSuch(t *testing.T) {
	s := newScene(t, 2, func(c *env.Settings) { c.Recovered = new(snapshot.Recovered) })
	for _, peer := range []uint64{1 << 40, 5, 5} {
		s.qs.FollowClock(peer)
	}
	testutil.Want(t, "records", s.Did(), "record query clock 0")
}

func TestResponsesToNonMembersAreLimitedInEachInterval(t *testing.T) {
	s := newScene(t, 3)
	for range 3 {
		for range 20 {
			s.receive("x", 9, eventbus.QueryConflict, []byte("m1")) // does not claim the name
			s.receive("m1", 9, eventbus.QueryConflict, []byte("m1"))
		}
		testutil.Want(t, "responses", strings.Count(s.Did(), "packet @9"), 8)
		s.Wait(30 * time.Second)
	}
}

func TestNumberOfUnnamedMembersIsNotNegative(t *testing.T) {
	s := newScene(t, 3, withKeys)
	testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
	response := eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Result: true, Failed: []string{"x"}})
	s.respond(response, response)
	s.run(time.Minute)
	testutil.Want(t, "failed and unnamed members", fmt.Sprint(s.Done.Keys.Failed, s.Done.Keys.Unnamed), "[x] 0")
}
