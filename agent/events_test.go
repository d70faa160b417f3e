package agent

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

// collector collects the events of a subscription.
type collector struct {
	mu     sync.Mutex
	events []eventbus.Event
}

// collectEvents collects the events of a that match filter. It calls do, unless nil, for each
// event.
func collectEvents(a *Agent, filter eventbus.Filter, do func(eventbus.Event)) *collector {
	c := new(collector)
	s := a.Subscribe(filter, 4096, eventbus.DropNewest)
	a.wg.Go(func() {
		for {
			e, err := s.Next(a.ctx)
			if err != nil {
				s.Close()
				return
			}
			c.mu.Lock()
			c.events = append(c.events, e)
			c.mu.Unlock()
			if do != nil {
				do(e)
			}
		}
	})
	return c
}

func (c *collector) all() []eventbus.Event {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.events)
}

func TestUserEventReachesEveryMemberOnce(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(5)
		var got []*collector
		for _, a := range agents {
			got = append(got, collectEvents(a, eventbus.FilterTypes(eventbus.User), nil))
		}
		if err := agents[2].UserEvent(t.Context(), "deploy", []byte("v1"), true); err != nil {
			t.Fatal(err)
		}
		w.pass(20 * time.Second)
		for i, c := range got {
			events := c.all()
			if len(events) != 1 || events[0].Name != "deploy" || string(events[0].Payload) != "v1" {
				t.Errorf("%s got %v", agents[i].Name(), events)
			}
			w.wantLine(agents[i], "[INFO] agent: Received event: user-event: deploy")
		}
		w.wantLine(agents[2], `[DEBUG] agent: Requesting user event send: deploy. Coalesced: true. Payload: "v1"`)
	})
}

func TestOversizedUserEventFails(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		err := a.UserEvent(t.Context(), "deploy", make([]byte, 600), false)
		if !errors.Is(err, eventbus.ErrTooLarge) || !strings.Contains(err.Error(), "512 bytes") {
			t.Errorf("UserEvent: %v", err)
		}
		w.wantLine(a, "[WARN] agent: failed to send user event: ")
	})
}

func TestLoggedPayloadIsTruncated(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		payload := make([]byte, 1<<20)
		if err := a.UserEvent(t.Context(), "e", payload, false); !errors.Is(err, eventbus.ErrTooLarge) {
			t.Error(err)
		}
		if _, err := a.Query(t.Context(), QueryParams{Name: "q", Payload: payload}); !errors.Is(err, eventbus.ErrTooLarge) {
			t.Error(err)
		}
		for _, line := range lines(a.log) {
			if len(line) > len(`\x00`)*eventbus.UserBytesMax+200 {
				t.Errorf("a line of %d bytes: %s...", len(line), line[:80])
			}
		}
	})
}

// answerAll makes all agents respond to queries with their names.
func answerAll(agents []*Agent) {
	for _, a := range agents {
		collectEvents(a, eventbus.FilterTypes(eventbus.Query), func(e eventbus.Event) {
			_ = a.Respond(a.ctx, e.QueryID(), []byte(a.Name()))
		})
	}
}

// read reads all replies to q. It returns the sorted names of the members that acked and of those
// that responded.
func (w *world) read(q *Query) (acks, responses []string) {
	w.t.Helper()
	for ctx := testutil.HangContext(w.t); ; {
		x, err := q.Next(ctx)
		switch {
		case err == io.EOF:
			slices.Sort(acks)
			slices.Sort(responses)
			return acks, responses
		case err != nil:
			w.t.Fatalf("Next: %v", err)
		case x.Kind == ReplyAck:
			acks = append(acks, x.From)
		case string(x.Payload) != x.From:
			w.t.Errorf("%s responded %q", x.From, x.Payload)
		default:
			responses = append(responses, x.From)
		}
	}
}

func TestQueryEndsAfterLastReply(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(4)
		answerAll(agents)
		all := []string{"n1", "n2", "n3", "n4"}
		start := time.Now()
		q, err := agents[0].Query(t.Context(), QueryParams{Name: "who", Payload: []byte("?"), Ack: true})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		acks, responses := w.read(q)
		if !slices.Equal(acks, all) || !slices.Equal(responses, all) {
			t.Errorf("acks %v, responses %v", acks, responses)
		}
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("the query took %v", took)
		}
		w.wantLine(agents[3], "[INFO] agent: Received event: query: who")
		w.wantLine(agents[0], `[DEBUG] agent: Requesting query send: who. Payload: "?"`)
		full, err := agents[0].Query(t.Context(), QueryParams{Name: "who", WaitFull: true, Nodes: []string{"n2", "n3"}})
		if err != nil {
			t.Fatal(err)
		}
		defer full.Close()
		start = time.Now()
		if _, responses := w.read(full); !slices.Equal(responses, all[1:3]) {
			t.Errorf("responses %v", responses)
		}
		if took := time.Since(start); took < 3*time.Second {
			t.Errorf("a query that waits took %v", took)
		}
	})
}

func TestQueryIsRespondedToOnceAndInTime(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		got := collectEvents(agents[1], eventbus.FilterTypes(eventbus.Query), nil)
		q, err := agents[0].Query(t.Context(), QueryParams{Name: "who", Timeout: 5 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		w.pass(time.Second)
		events := got.all()
		if len(events) != 1 || events[0].QueryID() != q.ID() {
			t.Fatalf("n2 got %v", events)
		}
		b, id := agents[1], q.ID()
		if err := b.Respond(t.Context(), id, make([]byte, 1<<20)); !errors.Is(err, eventbus.ErrTooLarge) {
			t.Errorf("a large response: %v", err)
		}
		if err := b.Respond(t.Context(), id, []byte("one")); err != nil {
			t.Error(err)
		}
		if err := b.Respond(t.Context(), id, []byte("two")); !errors.Is(err, eventbus.ErrResponded) {
			t.Errorf("a second response: %v", err)
		}
		w.pass(5 * time.Second)
		if err := agents[0].Respond(t.Context(), id, nil); !errors.Is(err, eventbus.ErrDeadline) && !errors.Is(err, eventbus.ErrQueryUnknown) {
			t.Errorf("a late response: %v", err)
		}
		if _, err := q.Next(t.Context()); !errors.Is(err, ErrResponseTooLarge) {
			t.Errorf("before the shorter response: %v", err)
		}
		if x, err := q.Next(t.Context()); string(x.Payload) != "one" || err != nil {
			t.Errorf("answer %q, %v", x.Payload, err)
		}
		if _, err := q.Next(t.Context()); err != io.EOF {
			t.Errorf("after the last answer: %v", err)
		}
	})
}

func TestReservedQueryNamesFail(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		got := collectEvents(agents[1], allEvents(t), nil)
		for _, p := range []QueryParams{{Name: "_serf_list-keys"}, {Name: "_serf_ping", Payload: []byte("x")}} {
			if _, err := agents[0].Query(t.Context(), p); !errors.Is(err, ErrReservedQueryName) {
				t.Errorf("%s with %q: %v", p.Name, p.Payload, err)
			}
		}
		q, err := agents[0].Query(t.Context(), QueryParams{Name: "_serf_ping", Ack: true})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		if acks, _ := w.read(q); len(acks) != 2 {
			t.Errorf("acks %v", acks)
		}
		for _, e := range got.all() {
			if e.Type == eventbus.Query {
				t.Errorf("n2's application got %q", e.Name)
			}
		}
	})
}

func TestUnreadQueryDoesNotBlock(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3)
		answerAll(agents)
		var unread []*Query
		for range 30 {
			q, err := agents[0].Query(t.Context(), QueryParams{Name: "who", Ack: true})
			if err != nil {
				t.Fatal(err)
			}
			unread = append(unread, q)
		}
		w.pass(10 * time.Second)
		if got := len(agents[0].Members()); got != 3 {
			t.Errorf("%d members", got)
		}
		w.checkWorks(agents[0], 4)
		for _, q := range unread {
			acks, responses := w.read(q)
			if len(acks) != 3 || len(responses) != 3 {
				t.Errorf("acks %v, responses %v", acks, responses)
			}
		}
	})
}

func TestShutdownClosesQueries(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1)
		q, err := a.Query(t.Context(), QueryParams{Name: "who", Timeout: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		closed, err := a.Query(t.Context(), QueryParams{Name: "who", Timeout: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		closed.Close()
		synctest.Wait()
		_ = a.Shutdown()
		if _, err := q.Next(t.Context()); !errors.Is(err, ErrClosed) {
			t.Errorf("Next: %v", err)
		}
		if _, err := a.Query(t.Context(), QueryParams{Name: "who"}); !errors.Is(err, ErrClosed) {
			t.Errorf("Query after the end: %v", err)
		}
		if err := a.UserEvent(t.Context(), "e", nil, false); !errors.Is(err, ErrClosed) {
			t.Errorf("UserEvent after the end: %v", err)
		}
		if err := a.Respond(t.Context(), q.ID(), nil); !errors.Is(err, ErrClosed) {
			t.Errorf("Respond after the end: %v", err)
		}
	})
}

// allEvents returns a filter that matches all events.
func allEvents(t *testing.T) eventbus.Filter {
	t.Helper()
	f, err := eventbus.ParseFilter("*")
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestCountedNamesAreBounded(t *testing.T) {
	var e events
	for i := range 10_000 {
		e.publish(eventbus.Event{Type: eventbus.User, Name: fmt.Sprint(i)})
	}
	e.publish(eventbus.Event{Type: eventbus.User, Name: "0"})
	e.publish(eventbus.Event{Type: eventbus.Query, Name: "0"})
	e.publish(eventbus.Event{Type: eventbus.MemberJoin})
	events, queries := e.user.counts(), e.queries.counts()
	if len(events.Names) != countedNamesMax || events.Names["0"] != 2 || events.Others != 10_000-countedNamesMax {
		t.Errorf("%d names, %d others, 0 came %d times", len(events.Names), events.Others, events.Names["0"])
	}
	if len(queries.Names) != 1 || queries.Names["0"] != 1 || queries.Others != 0 {
		t.Errorf("queries %v", queries)
	}
}

func TestRecentEventsAreLimited(t *testing.T) {
	a := new(Agent)
	publish := func(n, size int) []RecentEvent {
		for i := range n {
			a.events.publish(eventbus.Event{Type: eventbus.User, LTime: uint64(i), Payload: make([]byte, size)})
			a.events.publish(eventbus.Event{Type: eventbus.MemberJoin})
		}
		return a.RecentEvents()
	}
	if got := publish(100, 10); len(got) != recentMax || got[0].LTime != 100-recentMax || got[recentMax-1].LTime != 99 {
		t.Errorf("got %d events, want the last %d of 100: %v", len(got), recentMax, got)
	}
	if got, want := publish(100, 9000), recentBytesMax/9000; len(got) != want || got[want-1].LTime != 99 {
		t.Errorf("got %d long events, want the last %d", len(got), want)
	}
}

func TestQueryForOthersIsRecordedButNotDelivered(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(2)[0]
		w.pass(time.Minute)
		all := collectEvents(a, allEvents(t), nil)
		for _, p := range []QueryParams{
			{Name: "other", Payload: []byte("v1"), Nodes: []string{"n2"}},
			{Name: "both", Nodes: []string{"n1", "n2"}},
			{Name: "all"},
			{Name: "unmatched", Tags: map[string]string{"role": "none"}},
			{Name: eventbus.QueryPing, Nodes: []string{"n2"}},
		} {
			q, err := a.Query(t.Context(), p)
			mustSucceed(t, err)
			w.read(q)
		}
		var recent []string
		for _, e := range a.RecentEvents() {
			recent = append(recent, fmt.Sprintf("%v %s %s", e.Type, e.Name, e.Payload))
		}
		if want := []string{"query-sent other v1", "query both ", "query all ", "query-sent unmatched "}; !slices.Equal(recent, want) {
			t.Errorf("recent events %q, want %q", recent, want)
		}
		if got := all.all(); len(got) != 2 || got[0].Name != "both" || got[1].Name != "all" {
			t.Errorf("a subscriber of all events got %+v, want only the queries for its member", got)
		}
	})
}
