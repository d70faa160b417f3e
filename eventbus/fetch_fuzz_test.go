package eventbus

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"serf/sim/testutil"
)

// storedEvents returns UserEvents with one event at each Lamport time from 1 to last.
func storedEvents(t testing.TB, last uint64) *UserEvents {
	u, err := NewUserEvents(DefaultUser())
	if err != nil {
		t.Fatal(err)
	}
	for i := range last {
		if _, _, err := u.Merge(i+1, "deploy", fmt.Append(nil, i), i%2 == 0); err != nil {
			t.Fatal(err)
		}
	}
	return u
}

// addFetchSeeds adds requests and replies, also with extreme numbers and an invalid event.
func addFetchSeeds(f *testing.F) {
	request := storedEvents(f, 3).AppendFetch(nil, FetchRequest{Node: "a"})
	empty := storedEvents(f, 0).AppendFetch(nil, FetchRequest{})
	lacking := appendFetch(nil, &fetchMessage{from: 1, width: 4, sums: make([]byte, 16)})
	reply, _, err := storedEvents(f, 8).AppendFetchReply(nil, lacking)
	if err != nil {
		f.Fatal(err)
	}
	key := keyOf(2, []byte("deploy"), []byte("1"))
	for _, b := range [][]byte{
		requestFor([]EventKey{key, {math.MaxUint64, 0}, key}), requestFor([]EventKey{key}, 0),
		nil, request, empty, lacking, reply, reply[:len(reply)/2],
		appendFetch(nil, &fetchMessage{from: math.MaxUint64, width: 1 << 32, sums: make([]byte, 8*fetchRanges)}),
		appendFetch(nil, &fetchMessage{sums: make([]byte, 8*fetchRanges+1)}),
		appendFetch(nil, &fetchMessage{events: [][]byte{{}, AppendUser(nil, &UserMessage{LTime: math.MaxUint64})}}),
	} {
		f.Add(b)
	}
}

func FuzzDecodeFetch(f *testing.F) {
	addFetchSeeds(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		var m fetchMessage
		var err error
		testutil.CheckMemory(t, len(b), func() { m, err = decodeFetch(b) })
		if err != nil {
			return
		}
		encoded := appendFetch(nil, &m)
		if again, err := decodeFetch(encoded); err != nil || !bytes.Equal(appendFetch(nil, &again), encoded) {
			t.Errorf("%x: got %+v, then %+v, %v", b, m, again, err)
		}
	})
}

// The reply to any request must be valid and contain each event at most once.
func FuzzFetchRequest(f *testing.F) {
	addFetchSeeds(f)
	f.Fuzz(func(t *testing.T, request []byte) {
		reply, _, err := storedEvents(t, 8).AppendFetchReply(nil, request)
		if err != nil {
			return
		}
		u := storedEvents(t, 0)
		if _, err := u.MergeFetched(reply, Transit{}); err != nil || u.Stats().Duplicate > 0 {
			t.Errorf("%x: got %d duplicates, %v", request, u.Stats().Duplicate, err)
		}
	})
}

// No event of a reply may be delivered twice.
func FuzzFetchReply(f *testing.F) {
	addFetchSeeds(f)
	f.Fuzz(func(t *testing.T, reply []byte) {
		u, delivered := storedEvents(t, 3), make(map[EventKey]bool)
		for range 2 {
			got, _ := u.MergeFetched(reply, Transit{})
			for _, e := range got.Events {
				if delivered[e.Key()] {
					t.Errorf("%x: %+v is delivered again", reply, e)
				}
				delivered[e.Key()] = true
			}
		}
	})
}
