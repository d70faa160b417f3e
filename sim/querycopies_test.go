package sim

import (
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
)

// responding returns a quiet cluster whose members respond to each query.
func responding(t *testing.T, hosts int) *World {
	w := joined(t, Options{Seed: 1, Hosts: hosts, Network: lan})
	w.Respond = func(int, string) []byte { return []byte("ok") }
	w.Run(30 * time.Second)
	return w
}

func TestSmallClusterRepeatsFewQueries(t *testing.T) {
	const queries, payloadBytes = 20, 800
	for hosts, most := range map[int]float64{2: 2, 3: 3, 5: 5} {
		w := responding(t, hosts)
		before := w.Counts().Bytes
		for range queries {
			testutil.Require(t, w.Query(0, membership.QueryParams{Name: "q", Payload: make([]byte, payloadBytes)}))
			w.Run(time.Second)
		}
		// The bytes of probes, headers and responses add about one copy.
		copies := float64(w.Counts().Bytes-before)/float64(queries*payloadBytes*hosts) - 1
		if copies > most {
			t.Errorf("%d members send %.1f copies of a query each, want at most %v", hosts, copies, most)
		}
	}
}

func TestShortOutageLosesNoQuery(t *testing.T) {
	const queries = 30
	for _, hosts := range []int{2, 3, 4, 5} {
		w := responding(t, hosts)
		for i := range queries {
			w.Partition(i % hosts) // sometimes the sender
			w.At(300*time.Millisecond, w.Heal)
			testutil.Require(t, w.Query(0, membership.QueryParams{Name: "q"}))
			w.Run(5*time.Second + time.Second/queries)
		}
		for by := range hosts {
			if n := w.Answered(0, by, false); n != queries {
				t.Errorf("%d members: host %d responded to %d of %d queries", hosts, by, n, queries)
			}
		}
	}
}

func TestQueriesLeaveRoomForResponsesOnASlowLink(t *testing.T) {
	const queries, slow = 270, 4
	w := responding(t, 5)
	w.Throttle(slow, 80e3) // of bytes before compression
	for range queries {
		testutil.Require(t, w.Query(0, membership.QueryParams{Name: "q"}))
		w.Run(time.Second / 9)
	}
	w.Run(10 * time.Second)
	if n := w.Answered(0, slow, false); n != queries {
		t.Errorf("%d of %d responses arrived", n, queries)
	}
}
