package repair_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/repair"
	"serf/membership/internal/wire"
	"serf/membership/lamport"
	"serf/membership/snapshot"
	"serf/sim/testutil"
	"serf/swim"
)

var errRefused = errors.New("refused")

type queryClock struct{ lamport.Clock }

func (c *queryClock) FollowClock(peer uint64) lamport.Outcome { return c.Follow(peer) }

type scene struct {
	*parttest.Parts
	rp *repair.Repairer
}

func newUnsynced(members int, changes ...func(*env.Settings)) scene {
	p := parttest.New(members, changes...)
	rp := repair.New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Events, &queryClock{lamport.ClockAt(1)}, &p.Recorder)
	return scene{p, &rp}
}

func newScene(members int, changes ...func(*env.Settings)) scene {
	s := newUnsynced(members, changes...)
	s.Env.MarkSynced()
	s.rp.Observe()
	return s
}

func (s scene) run(d time.Duration) {
	s.Run(d, func() int64 {
		if s.rp.ReorderDeadline() <= s.At() {
			s.rp.FireReorder(s.Now)
		}
		if s.rp.Fire(s.Now) != nil {
			s.rp.OnCompared(false)
		}
		return s.rp.Deadline()
	})
}

// ack passes the ack of a member, whose digest is the local one with changes.
func (s scene) ack(member int, changes ...func(*wire.Digest)) {
	d, _ := wire.DecodeDigest(s.rp.AppendDigest(nil, s.rp.AppendRequest(nil)))
	d.Plain = 0
	for _, change := range changes {
		change(&d)
	}
	s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: parttest.Name(member)}, Payload: wire.AppendDigest(nil, &d)})
	s.run(0)
}

func otherMembers(d *wire.Digest) { d.Members++ }
func otherEvents(d *wire.Digest)  { d.Events++ }

// finish ends the last exchange.
func (s scene) finish(reply []byte, err error) {
	e := &swim.Event{Exchange: s.Node.Exchange, Payload: reply, Err: err}
	if s.rp.IsFetch(e.Exchange) {
		s.rp.FinishFetch(s.Now, e)
	} else {
		s.rp.FinishComparison(s.Now, e)
	}
	s.run(0)
}

// receive passes an event by gossip.
func (s scene) receive(ltime int) {
	s.Events.OnMessage(s.Now, eventbus.AppendUser(nil, &eventbus.UserMessage{LTime: uint64(ltime), Name: fmt.Append(nil, "e", ltime)}), 0)
}

// replyTo returns the reply of s to the last request of other.
func (s scene) replyTo(other scene) []byte {
	s.rp.OnRequest(s.Now, 1, other.Node.Sent)
	s.Did()
	return s.Reply
}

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
		s.rp.OnPushPullFailed(errRefused)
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

func TestComparisonFallsBackToAPushPull(t *testing.T) {
	for _, tt := range []struct {
		what  string
		reply []byte
		err   error
		want  string
	}{
		{"ranges", swim.AppendState(nil, new(swim.State)), nil, "Repairs; request @1"},
		{"empty reply", nil, nil, "Repairs×2; request @1, push/pull m1"},
		{"malformed reply", []byte{1}, nil, "Repairs; request @1, log dropped"},
		{"failure", nil, errRefused, "Repairs; request @1"},
	} {
		s := newScene(2)
		s.ack(1, otherMembers)
		s.ack(1, otherMembers)
		testutil.Want(t, "timers are armed", s.Env.Changed(), true)
		s.finish(tt.reply, tt.err)
		testutil.Want(t, tt.what, s.Counted()+"; "+s.Did(), tt.want)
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

func TestOnlyRepairsWithoutNewsBackOff(t *testing.T) {
	for learned, want := range map[bool]string{false: "[1s 2s 4s 8s 16s 32s 1m2s]", true: "[1s 2s 3s 4s 5s 6s 7s]"} {
		s := newScene(2)
		s.Node.Absent = true
		for range 70 {
			s.ack(1, otherMembers)
			s.rp.OnPushPullFailed(nil)
			s.rp.OnCompared(learned)
			s.Wait(time.Second)
		}
		testutil.Want(t, "repairs", fmt.Sprint(s.Times("push/pull")[:7]), want)
	}
}

func TestComparisonIsAnsweredWithTheRangesThatDiffer(t *testing.T) {
	request := func(from, to string, sums int) []byte {
		return wire.AppendCompare(nil, &wire.CompareRequest{From: from, Node: to, Sums: []byte(strings.Repeat("x", sums))})
	}
	for _, tt := range []struct {
		what    string
		members int
		before  func(scene)
		request []byte
		want    string // members in the reply, or -1 for an empty one; effects
	}{
		{"mutual", 3, nil, request("m1", "m0", 8), "3; reply, request @1"},
		{"in turn", 3, nil, request("", "m0", 8), "3; reply"},
		{"from itself", 3, nil, request("m0", "m0", 8), "3; reply"},
		{"from a failed member", 3, func(s scene) { s.Depart(1, false) }, request("m1", "m0", 8), "3; reply, request @1"},
		{"from a left member", 3, func(s scene) { s.Depart(1, true) }, request("m1", "m0", 8), "3; reply"},
		{"equal", 3, nil, wire.AppendCompare(nil, &wire.CompareRequest{Node: "m0", Sums: make([]byte, 8)}), "0; reply"},
		{"later leave", 3, func(s scene) { s.Depart(1, true); s.Table.OnLeaveIntent(0, 5, "m1", false) },
			wire.AppendCompare(nil, &wire.CompareRequest{Node: "m0", Intent: 4, Sums: make([]byte, 8)}), "3; reply"},
		{"known leave", 3, func(s scene) { s.Depart(1, true); s.Table.OnLeaveIntent(0, 5, "m1", false) },
			wire.AppendCompare(nil, &wire.CompareRequest{Node: "m0", Intent: 5, Sums: make([]byte, 8)}), "0; reply"},
		{"for another member", 3, nil, request("m1", "m2", 8), "-1; reply"},
		{"without sums", 3, nil, request("m1", "m0", 7), "-1; reply"},
		{"unknown sender", 3, nil, request("m9", "m0", 8), "-1; reply"},
		{"after an absence", 3, func(s scene) { s.Node.Absent = true }, request("m1", "m0", 8), "-1; reply"},
		{"during a transfer", 3, func(s scene) { s.Node.Transferring = true }, request("m9", "m0", 8), "0; reply"},
		{"too many in the detector", 513, func(s scene) { s.Depart(2, true); s.Table.OnLeaveIntent(0, 5, "m2", true) }, request("m1", "m0", 8), "-1; reply"},
		{"too many statuses", 513, func(s scene) { delete(s.Node.Members, "m2") }, request("m1", "m0", 8), "-1; reply"},
		{"too many ranges", 3, nil, request("m1", "m0", 8*wire.RangesMax+1), "-1; log dropped"},
	} {
		s := newScene(tt.members)
		if tt.before != nil {
			tt.before(s)
		}
		s.Forget()
		testutil.Want(t, tt.what+": replied", s.rp.OnRequest(s.Now, 1, tt.request), tt.what != "too many ranges")
		s.run(time.Second)
		members := -1
		if state, err := swim.DecodeState(s.Reply); err == nil {
			members = len(state.Members)
		}
		testutil.Want(t, tt.what, fmt.Sprint(members, "; ", s.Did()), tt.want)
		if tt.what == "mutual" {
			q, _ := wire.DecodeCompare(s.Node.Sent)
			testutil.Want(t, "comparison in turn", fmt.Sprint(q.From, q.Node, len(q.Sums), s.Env.Changed()), "m18 true")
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
		testutil.Want(t, "request", fmt.Sprint(q.From, " ", len(q.Sums)/8), fmt.Sprint("m0 ", ranges))
	}
}

func TestFetchesAreLimited(t *testing.T) {
	s := newScene(8)
	s.Depart(1, false)
	s.rp.Observe()
	for _, member := range []int{9, 1, 2, 2, 3, 4, 5, 6} {
		s.ack(member, otherEvents)
		s.Wait(time.Minute)
	}
	testutil.Want(t, "fetches", s.Did(), "request @2, request @3, request @4, request @5")
	testutil.Want(t, "timers are armed", s.Env.Changed(), true)
	s.finish(nil, errRefused)
	testutil.Want(t, "counters", s.Counted(), "Failures Fetches×4 FetchFailures")

	s = newScene(2)
	for range 40 {
		s.ack(1, otherEvents)
		s.finish(newScene(2).replyTo(s), nil)
		s.Wait(time.Second / 4)
	}
	testutil.Want(t, "fetches without news", fmt.Sprint(s.Times("request")), "[0s 500ms 1.5s 3.5s 7.5s]")

	s = newUnsynced(2)
	s.ack(1, otherEvents, func(d *wire.Digest) { d.Clocks.Event = 1 })
	testutil.Want(t, "before the first push/pull", s.Did(), "")
}

func TestLargeFetchContinuesAfterADelay(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	for i := range 2100 { // the second reply ends at the same Lamport time as the first
		peer.Events.OnMessage(s.Now, eventbus.AppendUser(nil, &eventbus.UserMessage{LTime: 1, Payload: fmt.Append(nil, i)}), 0)
	}
	s.ack(1, otherEvents, func(d *wire.Digest) { d.Clocks.Event = 2 })
	for range 3 {
		s.finish(peer.replyTo(s), nil)
		s.run(150 * time.Millisecond)
	}
	testutil.Want(t, "requests and events", fmt.Sprint(s.Times("request"), s.Env.Stats.EventsFetched), "[0s 100ms 250ms] 2100")
}

func TestNoEventIsMissedDuringALargeFetch(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	for ltime := range 2100 {
		peer.receive(1 + ltime)
	}
	s.receive(2100)
	s.ack(1, otherEvents)
	s.finish(peer.replyTo(s), nil)
	for range 40 {
		s.Wait(time.Second)
		s.ack(1)
	}
	testutil.Want(t, "reports", len(s.Times("log missed")), 0)
}

func TestOnlyTheFastestOfSeveralFetchesContinues(t *testing.T) {
	s, peer := newScene(3), newScene(3)
	for ltime := range 2100 {
		peer.receive(1 + ltime)
	}
	var ends []*swim.Event
	for member := range 2 {
		s.ack(1+member, otherEvents, func(d *wire.Digest) { d.Clocks.Event = 2101 })
		ends = append(ends, &swim.Event{Exchange: s.Node.Exchange, Payload: slices.Clone(peer.replyTo(s))})
		s.Wait(time.Second)
	}
	for _, e := range ends {
		s.rp.FinishFetch(s.Now, e)
		s.Wait(10 * time.Millisecond)
	}
	s.run(time.Second)
	testutil.Want(t, "requests", fmt.Sprint(s.Times("request")), "[0s 1s 2.1s]")
}

func TestPeerIsAskedInTurnIfItHasOtherEvents(t *testing.T) {
	for from, want := range map[string]string{"m1": "reply, request @1", "m0": "reply", "m9": "reply"} {
		s, peer := newScene(2), newScene(2)
		peer.receive(1)
		s.rp.OnRequest(s.Now, 1, peer.Events.FetchRequest(eventbus.FetchRequest{Node: from}))
		s.run(0)
		testutil.Want(t, "request of "+from, s.Did(), want)
	}
}

func TestEventWaitsForTheFetchOfAnEarlierOne(t *testing.T) {
	ordered := func(c *env.Settings) { c.EventOrderWait = time.Second }
	for what, want := range map[string]string{"reply": "[1.5s] []", "no reply": "[3s] [3s]", "plain peer": "[1s] [1s]"} {
		s, peer := newScene(2, ordered), newScene(2)
		peer.receive(1)
		s.ack(1)
		if what == "plain peer" {
			s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: "m1"}})
		}
		s.receive(2)
		s.run(1500 * time.Millisecond)
		if peer.Wait(1500 * time.Millisecond); what == "reply" {
			s.finish(peer.replyTo(s), nil)
		}
		s.run(time.Minute)
		testutil.Want(t, what, fmt.Sprint(s.Times("user e2"), s.Times("expedite 1")), want)
	}
}

func TestEachGapIsFetchedBeforeLaterEventsAreDelivered(t *testing.T) {
	s, peer := newScene(2, func(c *env.Settings) { c.EventOrderWait = time.Second }), newScene(2)
	s.ack(1)
	for _, ltime := range []int{2, 4} {
		s.receive(ltime)
		s.run(1500 * time.Millisecond)
		_, back, _ := peer.Events.FetchReply(peer.Now, s.Node.Sent)
		testutil.Want(t, "member to ask in turn", back, "")
		s.finish(peer.replyTo(s), nil) // the peer lacks the earlier event, too
		s.run(8500 * time.Millisecond)
	}
	testutil.Want(t, "requests and events", fmt.Sprint(s.Times("request"), s.Times("user")), "[1s 11s] [1.5s 11.5s]")
}

func TestGapCountsAsMissedAfterSixteenAcks(t *testing.T) {
	for _, s := range []scene{newScene(2), newUnsynced(2)} {
		s.receive(3)
		for range 40 {
			s.Wait(time.Second)
			s.ack(1)
		}
		testutil.Want(t, "reported", fmt.Sprint(s.Times("log missed")) == "[16s]", s.Env.Synced())
		testutil.Want(t, "reports", len(s.Times("log missed")) == 0, !s.Env.Synced())
	}
}

func TestFarClocksAreReported(t *testing.T) {
	const far = 1 << 40
	member := func(ltime uint64) func(*wire.Digest) { return func(d *wire.Digest) { d.Clocks.Member = ltime } }
	s := newScene(2, func(c *env.Settings) { c.Recovered, c.ApplicationState = new(snapshot.Recovered), true })
	step := func(what string, ltime uint64, want string) {
		t.Helper()
		s.Forget()
		s.rp.Observe()
		s.ack(1, member(ltime))
		testutil.Want(t, what, fmt.Sprint(s.Counted(), "; ", s.Did(), "; ", s.Env.Changed()), want)
	}
	step("beyond the range", 1<<63, "LTimeRefused; log dropped; true")
	step("far ahead", far, "ClocksMoved; log clock; true")
	s.Table.Announce(0)
	s.rp.NoteIntent(far)
	step("far behind", 5, "; expedite 1; false")
	step("far behind again", 5, "ClocksMoved; record clock 0, record clock 5, log clock; true")
	d, _ := wire.DecodeDigest(s.rp.AppendDigest(nil, s.rp.AppendRequest(nil)))
	testutil.Want(t, "times afterwards", fmt.Sprint(s.Table.LTime("m0"), d.Intent), "5 0")
	step("ahead", 9, "; ; true")
	step("behind", 7, "; ; false")
}

func TestInvalidUserStatesAreCounted(t *testing.T) {
	s := newUnsynced(2)
	testutil.Want(t, "empty", fmt.Sprint(s.rp.MergeStatuses(s.Now, nil, false) == nil, s.Counted(), s.Did()), "trueStateEmpty")
	testutil.Want(t, "malformed", fmt.Sprint(s.rp.MergeStatuses(s.Now, []byte{2}, false) == nil, s.Counted(), "; ", s.Did()), "trueStateMalformed; log dropped")
	state := s.rp.MergeStatuses(s.Now, newScene(20).rp.WithUserState(s.Now, &swim.State{Members: s.Node.View().Members}).User, false)
	testutil.Want(t, "too many intents", s.Counted()+"; "+s.Did(), "JoinStale×2 IntentStored×16 IntentFull×2; log dropped")
	s.rp.MergeEvents(s.Now, state, delivery.MergeOptions{})
	testutil.Want(t, "in sync", s.Env.Synced(), true)
	testutil.Want(t, "digest for a malformed request", len(s.rp.AppendDigest(nil, []byte{0x80})), 0)
}

func TestDigestCoversOnlyEventsThatBothSidesStore(t *testing.T) {
	s := newScene(2, func(c *env.Settings) { c.User.Window = 10 })
	s.receive(99)
	for request, want := range map[[2]uint64]string{{0, 100}: "90 100", {95, 100}: "95 100", {0, 50}: "90 90"} {
		d, _ := wire.DecodeDigest(s.rp.AppendDigest(nil, wire.AppendDigestRequest(nil, request[0], request[1])))
		testutil.Want(t, fmt.Sprint("range for ", request), fmt.Sprint(d.From, d.To), want)
	}
	testutil.Want(t, "request before an ack", fmt.Sprint(wire.DecodeDigestRequest(s.rp.AppendRequest(nil))), "90 90 true")
	s.ack(1, otherEvents, func(d *wire.Digest) { d.From = 0 })
	testutil.Want(t, "fetches for an earlier range", len(s.Times("request")), 0)
	testutil.Want(t, "request after an ack", fmt.Sprint(wire.DecodeDigestRequest(s.rp.AppendRequest(nil))), "90 100 true")
}

func TestMemberWithoutAPushPullDiffersAndHasNoClocks(t *testing.T) {
	s := newUnsynced(2)
	d, _ := wire.DecodeDigest(s.rp.AppendDigest(nil, s.rp.AppendRequest(nil)))
	testutil.Want(t, "digest", fmt.Sprint(d.Clocks, d.Members != newScene(2).rp.MemberSum()), "{0 0 0} true")
	for range 2 {
		s.ack(1, otherMembers, func(d *wire.Digest) { d.Clocks.Member = 9 })
	}
	testutil.Want(t, "repair and clock", fmt.Sprint(s.Did(), s.Table.Time()), "push/pull m11")
}

func TestJoiningPeerDoesNotSetAClockBack(t *testing.T) {
	for joining, want := range map[bool]uint64{true: 1 << 40, false: 1} {
		s, state := newScene(2), newScene(2).rp.WithUserState(time.Time{}, &swim.State{Members: make([]swim.MemberState, 1)})
		s.Table.FollowClock(1 << 40)
		s.rp.MergeStatuses(s.Now, state.User, joining)
		s.rp.MergeStatuses(s.Now, state.User, joining)
		testutil.Want(t, "clock is near that of the peer", s.Table.Time()-want < 3, true)
	}
}

func TestFourEqualDigestsInARowEndTheBackoff(t *testing.T) {
	for digests, want := range map[string]int{"===!=": 0, "====": 1} {
		s := newScene(2)
		s.Node.Absent = true
		s.ack(1, otherMembers)
		s.ack(1, otherMembers)
		s.Did()
		for _, c := range digests + "!!" {
			s.ack(1, func(d *wire.Digest) { d.Members += uint64('=' - c) })
		}
		testutil.Want(t, "repairs after "+digests, len(s.Times("push/pull")), want)
	}
}

func TestOnlyFailuresInARowMakeTheClusterMixed(t *testing.T) {
	s := newScene(2)
	for range 5 {
		s.rp.OnPushPullFailed(errRefused)
		s.rp.OnCompared(false)
	}
	testutil.Want(t, "mixed", s.Env.HasPlainMembers(), false)
}

func TestFetchAsksBackAndRepeatsAfterAFailure(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	s.receive(1)
	s.ack(1, otherEvents)
	_, back, _ := peer.Events.FetchReply(peer.Now, s.Node.Sent)
	testutil.Want(t, "member to ask in turn", back, "m0")
	s.finish(nil, errRefused)
	s.ack(1, otherEvents)
	testutil.Want(t, "fetches", len(s.Times("request")), 2)
}

func TestLocalChangesDoNotHideALastingDifference(t *testing.T) {
	s := newScene(2)
	s.ack(1, otherMembers)
	s.Table.OnJoinIntent(s.At(), s.Table.Time(), "m1")
	s.rp.Observe()
	s.ack(1, otherMembers)
	testutil.Want(t, "repair", s.Did(), "request @1")
}

func TestRemovedMemberIsNotComparedInTurn(t *testing.T) {
	s := newScene(2)
	s.rp.OnRequest(s.Now, 1, wire.AppendCompare(nil, &wire.CompareRequest{From: "m1", Node: "m0", Sums: make([]byte, 8)}))
	delete(s.Node.Members, "m1")
	s.run(time.Second)
	testutil.Want(t, "effects", s.Did(), "reply")
}

func TestLeavingMemberStaysLeavingWhenItsClockIsSetBack(t *testing.T) {
	s := newScene(2)
	s.Table.FollowClock(1 << 40)
	s.Env.SetState(env.Leaving)
	s.Table.OnLeaveIntent(0, s.Table.Time(), "m0", false)
	for range 2 {
		s.ack(1, func(d *wire.Digest) { d.Clocks.Member = 5 })
	}
	_, announced := s.Table.TakeChanges()
	testutil.Want(t, "clock, status and join intents", fmt.Sprint(s.Table.Time(), s.Table.Member("m0").Status, announced), "5 leaving []")
}

func TestLocalEventsAreNotLostAfterAnAck(t *testing.T) {
	s := newScene(2)
	s.Events.Accept(eventbus.PendingEvent{Name: "own"})
	s.Events.SendPending(s.Now)
	s.ack(1)
	s.Events.CountUnheard("")
	testutil.Want(t, "lost events", s.Env.Stats.EventLost, 0)
}

func TestFetchesArePacedWithoutPushPulls(t *testing.T) {
	s := newScene(2, func(c *env.Settings) { c.PushPullInterval = 0 })
	for range 5 {
		s.ack(1, otherEvents)
		if s.rp.IsFetch(s.Node.Exchange) {
			s.finish(s.partUpTo(eventbus.EventKey{}), nil)
		}
		s.Wait(time.Second / 4)
	}
	testutil.Want(t, "fetches", fmt.Sprint(s.Times("request")), "[0s 500ms 1s]")
}

// partUpTo returns a reply without events that announces more after last. Requests and replies
// have the same format.
func (s scene) partUpTo(last eventbus.EventKey) []byte {
	return s.Events.FetchRequest(eventbus.FetchRequest{After: last})
}

func TestFetchEndsIfAReplyDoesNotAdvance(t *testing.T) {
	for _, last := range []eventbus.EventKey{{LTime: 5, Hash: 5}, {LTime: 5, Hash: 4}, {LTime: 4, Hash: 6}} {
		s := newScene(2)
		s.ack(1, otherEvents)
		for _, key := range []eventbus.EventKey{{LTime: 5, Hash: 5}, last} {
			s.finish(s.partUpTo(key), nil)
			s.run(time.Second)
		}
		testutil.Want(t, fmt.Sprint("requests after ", last), len(s.Times("request")), 2)
	}
}

func TestEachPartOfAFetchExtendsTheWaitOfLaterEvents(t *testing.T) {
	s := newScene(2, func(c *env.Settings) { c.EventOrderWait = time.Second })
	s.ack(1)
	s.receive(9)
	s.run(2500 * time.Millisecond)
	s.finish(s.partUpTo(eventbus.EventKey{LTime: 5}), nil)
	s.run(time.Minute)
	testutil.Want(t, "delivery", fmt.Sprint(s.Times("user e9")), "[4.5s]")
}

func TestUnknownMemberDoesNotDelayTheNextFetch(t *testing.T) {
	s, peer := newScene(2), newScene(2)
	peer.receive(1)
	for _, from := range []string{"m9", "m1"} {
		s.rp.OnRequest(s.Now, 1, peer.Events.FetchRequest(eventbus.FetchRequest{Node: from}))
		s.run(0)
	}
	testutil.Want(t, "effects", s.Did(), "reply, reply, request @1")
}

func TestMemberWithoutAPushPullNeitherFetchesNorWaitsForAFetch(t *testing.T) {
	s, peer := newUnsynced(2, func(c *env.Settings) { c.EventOrderWait = time.Second }), newScene(2)
	peer.receive(1)
	s.rp.OnRequest(s.Now, 1, peer.Events.FetchRequest(eventbus.FetchRequest{Node: "m1"}))
	s.ack(1)
	s.receive(2)
	s.run(time.Minute)
	testutil.Want(t, "requests and delivery", fmt.Sprint(s.Times("request"), s.Times("user e2")), "[] [1s]")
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

func TestAcksOfPlainMembersAlsoRevealMissedEvents(t *testing.T) {
	s := newScene(2)
	s.receive(3)
	for range 16 {
		s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: "m1"}})
	}
	testutil.Want(t, "reports", len(s.Times("log missed")), 1)
}

func TestRangeOfDigestsFollowsAnEventClockThatIsSetBack(t *testing.T) {
	s := newScene(2)
	s.Events.FollowClock(1 << 40)
	state := newScene(2).rp.WithUserState(s.Now, &swim.State{Members: make([]swim.MemberState, 1)})
	s.rp.OnDigest(s.Now, &swim.Event{Info: &swim.Info{Name: "m1"}})
	for range 2 {
		s.rp.MergeStatuses(s.Now, state.User, false)
	}
	_, to, _ := wire.DecodeDigestRequest(s.rp.AppendRequest(nil))
	testutil.Want(t, "clock is set back, and the range with it", s.Events.Time() == 1 && to <= 1, true)
}

func TestJoiningPeerAdvancesTheClockAndEndsTheStartupBuffer(t *testing.T) {
	s, peer := newUnsynced(2, func(c *env.Settings) { c.EventHold = time.Minute }), newScene(2)
	s.receive(9)
	members := &swim.State{Members: make([]swim.MemberState, 1)}
	peer.rp.WithUserState(s.Now, members)
	peer.rp.Observe()
	peer.Table.FollowClock(50)
	s.rp.MergeEvents(s.Now, s.rp.MergeStatuses(s.Now, peer.rp.WithUserState(s.Now, members).User, true), delivery.MergeOptions{})
	testutil.Want(t, "clock and effects", fmt.Sprint(s.Table.Time(), " ", s.Did()), "50 user e9")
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
