package eventbus

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestComparedRangeAvoidsEventsThatAreBeingRemoved(t *testing.T) {
	for _, tt := range []struct{ window, bytes, want int }{{1000, 1 << 20, 0}, {128, 1 << 20, 75}, {1000, 128 * eventBytes, 75}} {
		u := newUser(t, func(c *UserConfig) { c.Window, c.RememberedBytesMax = tt.window, tt.bytes })
		for ltime := range uint64(200) {
			arrive(u, 1+ltime, "")
		}
		testutil.Want(t, fmt.Sprint(tt), u.Compared(201), uint64(tt.want))
		testutil.Want(t, "start of an empty range", u.Compared(0), u.Floor())
		testutil.Want(t, "sum of an empty range", u.Sum(150, 100), 0)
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
	type result struct {
		sent, merged int // events
		from         uint64
		fetchBack    string
		err          error
	}
	fetch := func() result {
		reply, back, err := peer.AppendFetchReply(nil, u.AppendFetch(nil, FetchRequest{Node: "u"}))
		m, _ := decodeFetch(reply)
		f, _ := u.MergeFetched(reply, Transit{})
		return result{len(m.events), len(f.Events), f.From, back, err}
	}
	testutil.Want(t, "missing event", fetch(), result{sent: 1, merged: 1, from: 3})
	arrive(u, 7, "b")
	testutil.Want(t, "additional event", fetch(), result{sent: 1, from: 3, fetchBack: "u"})

	f, err := u.MergeFetched(appendFetch(nil, &fetchMessage{from: 99, events: [][]byte{{3}, AppendUser(nil, userAt(8, "c"))}}), Transit{})
	testutil.Want(t, "reply with an invalid event: Events", len(f.Events), 1)
	testutil.Want(t, "reply with an invalid event: From", f.From, 11)
	testutil.Want(t, "reply with an invalid event", err != nil, true)
	before := peer.Stats()
	peer.MergeFetched(appendFetch(nil, &fetchMessage{events: [][]byte{AppendUser(nil, userAt(1, "c"))}}), Transit{})
	testutil.Want(t, "counters for an event that has become old", grown(before, peer.Stats()), "")
	for _, m := range []fetchMessage{{width: 1<<32 + 1}, {sums: make([]byte, 8*fetchRanges+1)}} {
		_, _, err := peer.AppendFetchReply(nil, appendFetch(nil, &m))
		_, replyErr := peer.MergeFetched(appendFetch(nil, &m), Transit{})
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

func TestReplyToAFetchIsBoundedInEvents(t *testing.T) {
	u, peer := newUser(t), newUser(t)
	for ltime := range uint64(fetchEventsMax + 1) {
		arrive(peer, 1+ltime, "a")
	}
	u.FollowClock(peer.Time())
	reply, _, _ := peer.AppendFetchReply(nil, u.AppendFetch(nil, FetchRequest{}))
	f, _ := u.MergeFetched(reply, Transit{})
	testutil.Want(t, "events", len(f.Events), fetchEventsMax)
}

func TestFetchInPartsBringsEachEventOnce(t *testing.T) {
	const events = fetchEventsMax + 10
	u, peer := newUser(t), newUser(t)
	for i := range events {
		arrive(peer, 1, fmt.Sprint(i))
	}
	u.FollowClock(peer.Time())
	var request FetchRequest
	for _, want := range []int{fetchEventsMax, 10} {
		reply, _, err := peer.AppendFetchReply(nil, u.AppendFetch(nil, request))
		testutil.Require(t, err)
		got, err := u.MergeFetched(reply, Transit{})
		testutil.Require(t, err)
		testutil.Want(t, "events", len(got.Events), want)
		request.After = got.After
	}
	testutil.Want(t, "more is announced", request.After, EventKey{})
	testutil.Want(t, "duplicates", u.Stats().Duplicate, 0)
}

// Agents of all releases continue a fetch after the last key of a reply, so they must agree on the
// order of events with one Lamport time.
func TestFetchOrdersEqualTimesByHash(t *testing.T) {
	peer, names := newUser(t), strings.Fields("a b c d e f")
	key := func(name string) EventKey { return (&Event{LTime: 3, Name: name}).Key() }
	for _, name := range names {
		arrive(peer, 3, name)
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(key(a).Hash, key(b).Hash) })
	for i, last := range names {
		u := newUser(t)
		u.FollowClock(peer.Time())
		reply, _, err := peer.AppendFetchReply(nil, u.AppendFetch(nil, FetchRequest{After: key(last)}))
		testutil.Require(t, err)
		f, err := u.MergeFetched(reply, Transit{})
		testutil.Require(t, err)
		testutil.WantList(t, "events after "+last, eventNames(f.Events), names[i+1:]...)
	}
}
