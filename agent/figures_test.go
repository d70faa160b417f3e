package agent

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/testutil"
)

// The tests in this file check figures in the comments of this package that other tests do not.

// respondWith makes each agent respond to all queries.
func respondWith(t *testing.T, agents []*Agent, payload []byte) {
	for _, a := range agents {
		queries := a.Subscribe(FilterTypes(QueryEvent), 64, DropNewest)
		go func() {
			for e := range queries.All(t.Context()) {
				if err := a.Respond(t.Context(), e.QueryID(), payload); err != nil && t.Context().Err() == nil {
					t.Errorf("%s: %v", a.Name(), err)
				}
			}
		}()
	}
}

// responses sends a query and returns the number of its responses.
func responses(t *testing.T, a *Agent, p QueryParams) (n int) {
	t.Helper()
	q, err := a.Query(t.Context(), p)
	testutil.Require(t, err)
	for _, err := range q.All(t.Context()) {
		testutil.Require(t, err)
		n++
	}
	return n
}

func TestEventsOfTheDocumentedSizesArrive(t *testing.T) {
	for size, limit := range map[int]int{480: Default("").Cluster.UserEventSizeLimit, 1300: 1400} {
		withWorld(t, func(t *testing.T, w *world) {
			agents := w.cluster(3, func(c *Config) { c.Keyring, c.Cluster.UserEventSizeLimit = testKeyring(t, 'k'), limit })
			events := agents[2].Subscribe(FilterTypes(UserEvent), 1, DropNewest)
			testutil.Require(t, agents[0].UserEvent(t.Context(), "deploy", randomBytes(size-len("deploy")), false))
			if e, err := events.Next(t.Context()); err != nil || len(e.Name)+len(e.Payload) != size {
				t.Errorf("got %d bytes and %v, want %d", len(e.Name)+len(e.Payload), err, size)
			}
		})
	}
}

func TestQueriesOfTheDocumentedSizesArrive(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3)
		respondWith(t, agents, randomBytes(64<<10-60-len(name(1))))
		if n := responses(t, agents[0], QueryParams{Name: "load", Payload: randomBytes(900 - len("load"))}); n != 3 {
			t.Errorf("%d responses, want 3", n)
		}
	})
}

func TestRelaysMakeUpForLostReplies(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		const members, queries = 11, 40
		agents := w.cluster(members)
		respondWith(t, agents, nil)
		w.lose(0.05)
		missing := func(relays uint8) (n int) {
			for range queries {
				n += members - responses(t, agents[0], QueryParams{Name: "load", RelayFactor: relays, Timeout: time.Second})
				w.pass(200 * time.Millisecond) // quicker queries are sent directly, and repeated
			}
			return n
		}
		if direct, relayed := missing(0), missing(3); direct < 5 || direct > 40 || relayed > 2 {
			t.Errorf("of 400 replies, %d are missing without relays and %d with 3, want about 20 and none", direct, relayed)
		}
	})
}

func TestRunningQueriesAreLimited(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a, running := w.cluster(2)[0], 0
		var err error
		for count := testutil.LoopLimit(t, 100_000); err == nil; running++ {
			count()
			_, err = a.Query(t.Context(), QueryParams{Name: "load", Timeout: time.Minute})
			w.pass(time.Millisecond)
		}
		if !errors.Is(err, ErrBusy) || running != 1024+1 {
			t.Errorf("query %d returns %v, want %v after 1,024", running, err, ErrBusy)
		}
	})
}

func TestCallsTakeTheDocumentedTimes(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		hung := make(chan struct{})
		defer close(hung)
		agents := w.cluster(5, func(c *Config) { c.OnMessage = func(Message) { <-hung } })
		a, ctx := agents[0], context.Background()
		w.isolate(9, true)
		w.endpoint(9)
		for _, tt := range []struct {
			name        string
			call        func()
			least, most time.Duration
		}{
			{"Query", func() { responses(t, a, QueryParams{Name: "load"}) }, 3200 * time.Millisecond, 3200 * time.Millisecond},
			{"Send", func() { _ = a.Send(ctx, name(2), nil) }, 10 * time.Second, 10 * time.Second},
			{"Join", func() { _, _ = a.Join(ctx, []string{addr(9).String()}, false) }, 10 * time.Second, 10 * time.Second},
			{"Leave", func() { testutil.Require(t, a.Leave(ctx)) }, time.Second, 2 * time.Second},
		} {
			start := time.Now()
			tt.call()
			if took := time.Since(start); took < tt.least || took > tt.most {
				t.Errorf("%s took %v, want %v to %v", tt.name, took, tt.least, tt.most)
			}
		}
	})
}

// countedMerges is a State that never changes, and counts the calls of Merge.
type countedMerges struct {
	fixedState
	merges *atomic.Int64
}

func (s countedMerges) Merge(string, []byte, bool) { s.merges.Add(1) }

func TestOnlyShortStatesAreSentEvery30Seconds(t *testing.T) {
	const members = 3 // each starts an exchange with two merges
	for size, want := range map[int]int64{32 << 10: 2 * members * 10, 32<<10 + 1: 0} {
		withWorld(t, func(t *testing.T, w *world) {
			var merges atomic.Int64
			w.cluster(members, withState(countedMerges{randomBytes(size), &merges}), uncompressed)
			w.pass(time.Minute)
			merges.Store(0)
			w.pass(10 * 30 * time.Second)
			if got := merges.Load(); got < want-want/5 || got > want+want/5 { // the period varies
				t.Errorf("%d bytes: %d merges in 5 minutes, want about %d", size, got, want)
			}
		})
	}
}

func TestLargestStateArrivesInAJoin(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		secure := func(c *Config) { c.Keyring = testKeyring(t, 'k') }
		fresh, old := newBlob(0), newBlob(StateBytesMax)
		w.start(1, withState(fresh), secure)
		w.join(w.start(2, withState(old), secure, uncompressed), addr(1).String())
		w.pass(time.Second)
		if got := len(fresh.Local(false)); got != StateBytesMax {
			t.Errorf("got %d bytes, want %d", got, StateBytesMax)
		}
	})
}
