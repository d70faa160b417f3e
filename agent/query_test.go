package agent

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
)

// newTestQuery returns a Query without an event loop.
func newTestQuery() *Query {
	return &Query{agent: &Agent{commands: make(chan command, 1)}, ready: make(chan struct{}, 1)}
}

func TestRepliesAreBufferedInOrder(t *testing.T) {
	q := newTestQuery()
	for i := range 3 {
		q.put(Reply{Kind: ReplyResponse, From: strconv.Itoa(i), Payload: []byte("x")})
	}
	q.finish(io.EOF)
	for i := range 3 {
		if x, err := q.Next(t.Context()); x.From != strconv.Itoa(i) || err != nil {
			t.Errorf("answer %d: %v, %v", i, x, err)
		}
	}
	for range 2 {
		if _, err := q.Next(t.Context()); err != io.EOF {
			t.Errorf("Next after the end: %v, want io.EOF", err)
		}
	}
	if q.bytes != 0 || q.Dropped() != 0 {
		t.Errorf("%d bytes wait, %d dropped", q.bytes, q.Dropped())
	}
}

func TestRepliesBeyondLimitsAreDropped(t *testing.T) {
	q := newTestQuery()
	for range repliesMax + 5 {
		q.put(Reply{Kind: ReplyAck})
	}
	if got := q.Dropped(); got != 5 {
		t.Errorf("%d dropped, want 5", got)
	}
	if got := q.agent.stats.repliesDropped.Load(); got != 5 {
		t.Errorf("%d counted, want 5", got)
	}
	q = newTestQuery()
	large := make([]byte, replyBytesMax/4)
	for range 6 {
		q.put(Reply{Kind: ReplyResponse, Payload: large})
	}
	if got := q.Dropped(); got != 2 {
		t.Errorf("%d large ones dropped, want 2", got)
	}
	if _, err := q.Next(t.Context()); err != nil {
		t.Error(err)
	}
	q.put(Reply{Kind: ReplyResponse, Payload: large})
	if got := q.Dropped(); got != 2 {
		t.Errorf("%d dropped although one was read, want 2", got)
	}
}

func TestQueryCloseCancelsOnceAndWakesReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newTestQuery()
		if wanted := q.start(7); !wanted {
			t.Error("start of a new query: got false, want true")
		}
		ended := make(chan error, 1)
		go func() {
			_, err := q.Next(t.Context())
			ended <- err
		}()
		synctest.Wait()
		q.Close()
		q.Close()
		if err := <-ended; !errors.Is(err, ErrClosed) {
			t.Errorf("Next of a closed query: %v", err)
		}
		if got := len(q.agent.commands); got != 1 {
			t.Errorf("%d commands, want 1 that cancels it", got)
		}
		if wanted := q.put(Reply{}); wanted {
			t.Error("put after Close: got true, want false")
		}
	})
}

func TestQueryCloseWithoutRunningQuery(t *testing.T) {
	q := newTestQuery()
	q.Close()
	if wanted := q.start(7); wanted {
		t.Error("start after Close: got true, want false")
	}
	q = newTestQuery()
	q.start(7)
	q.finish(io.EOF)
	q.Close()
	if got := len(q.agent.commands); got != 0 {
		t.Errorf("%d commands, want none", got)
	}
}

func TestQueryNextEndsWithContext(t *testing.T) {
	q := newTestQuery()
	if _, err := q.Next(canceled()); !errors.Is(err, context.Canceled) {
		t.Errorf("Next: %v", err)
	}
}

func TestTooLargeResponseIsReportedToBothSides(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		a, b := agents[0], agents[1]
		responded := make(chan error, 2)
		collectEvents(b, FilterTypes(QueryEvent), func(e eventbus.Event) {
			responded <- b.Respond(b.ctx, e.QueryID(), make([]byte, 70_000))
		})
		synctest.Wait()
		q, err := a.Query(t.Context(), QueryParams{Name: "all", Nodes: []string{b.Name()}})
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		for r, err := range q.All(t.Context()) {
			if r.From != b.Name() || !errors.Is(err, ErrResponseTooLarge) || !strings.Contains(err.Error(), "65536 bytes") {
				t.Errorf("the asking member gets %+v, %v", r, err)
			}
			if took := time.Since(start); took > time.Second {
				t.Errorf("the error arrives after %v", took)
			}
			start = time.Time{}
		}
		if !start.IsZero() {
			t.Error("the asking member gets no error")
		}
		if err := <-responded; !errors.Is(err, eventbus.ErrTooLarge) {
			t.Errorf("the responding member gets %v, want %v", err, eventbus.ErrTooLarge)
		}

		if q, err = a.Query(t.Context(), QueryParams{Name: "next", Nodes: []string{b.Name()}}); err != nil {
			t.Fatal(err)
		}
		if r, err := q.Next(t.Context()); r.From != b.Name() || !errors.Is(err, ErrResponseTooLarge) {
			t.Errorf("Next: %+v, %v, want %v", r, err, ErrResponseTooLarge)
		}
		if r, err := q.Next(t.Context()); err != io.EOF {
			t.Errorf("Next: %+v, %v, want %v", r, err, io.EOF)
		}
	})
}
