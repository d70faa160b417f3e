package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/effect"
	"serf/sim/testutil"
)

// ask starts a query on the host.
func (h *host) ask(token Token, p QueryParams) eventbus.QueryID {
	h.w.t.Helper()
	id, err := h.Query(h.w.now, token, p)
	if err != nil {
		h.w.t.Fatalf("%s: query: %v", h.name, err)
	}
	h.drain()
	return id
}

// respondUntil makes each host respond to received queries with its name, until done returns true.
func (w *world) respondUntil(limit time.Duration, over func() bool) {
	w.t.Helper()
	w.waitFor(limit, "queries end", func() bool {
		for _, h := range w.hosts {
			for _, e := range h.queries {
				if err := h.Respond(w.now, e.QueryID(), []byte("I am "+h.name)); err != nil {
					w.t.Errorf("%s responds: %v", h.name, err)
				}
			}
			h.queries = nil
			h.drain()
		}
		return over()
	})
}

func (h *host) isDone(token Token) func() bool {
	return func() bool { _, over := h.dones[token]; return over }
}

// answersOf returns the answers of the named hosts to a query, sorted.
func answersOf(acks bool, names ...string) (want []string) {
	for _, name := range names {
		if acks {
			want = append(want, name+" ack")
		}
		want = append(want, name+" response I am "+name)
	}
	return slices.Sorted(slices.Values(want))
}

func (h *host) checkAnswers(token Token, want []string) {
	h.w.t.Helper()
	if got := slices.Sorted(slices.Values(h.answers[token])); !slices.Equal(got, want) {
		h.w.t.Errorf("%s got the answers %q, want %q", h.name, got, want)
	}
}

func TestQueryEndsWhenAllHaveAnswered(t *testing.T) {
	w := newWorld(t, 41, 6)
	w.joinAll()
	h, asked := w.hosts[2], w.now
	h.ask(7, QueryParams{Name: "who", Payload: []byte("?"), Ack: true, Timeout: time.Minute})
	w.respondUntil(time.Minute, h.isDone(7))
	if d := h.dones[7]; d.Err != nil || d.Query.Why != eventbus.EndComplete || d.Query.Expected != 6 || w.now.Sub(asked) > 5*time.Second {
		t.Errorf("the query ended with %+v after %v, want all answers soon", d, w.now.Sub(asked))
	}
	h.checkAnswers(7, answersOf(true, "n0", "n1", "n2", "n3", "n4", "n5"))
	for _, h := range w.hosts {
		if want := []string{"who??"}; !slices.Equal(h.delivered, want) {
			t.Errorf("%s received %v, want %v", h.name, h.delivered, want)
		}
	}
}

func TestQueryWaitsForItsTimeoutIfAsked(t *testing.T) {
	w := newWorld(t, 42, 3)
	w.joinAll()
	asked := w.now
	w.hosts[0].ask(1, QueryParams{Name: "who", WaitFull: true, Timeout: 20 * time.Second})
	w.respondUntil(time.Minute, w.hosts[0].isDone(1))
	if took := w.now.Sub(asked); took < 20*time.Second || w.hosts[0].dones[1].Query.Why != eventbus.EndTimeout {
		t.Errorf("the query ended after %v: %+v", took, w.hosts[0].dones[1])
	}
	w.hosts[0].checkAnswers(1, answersOf(false, "n0", "n1", "n2"))
}

func TestQueryReachesOnlyFilteredMembers(t *testing.T) {
	w := newWorld(t, 43, 5, func(c *Config) { c.Tags = map[string]string{"parity": []string{"even", "odd"}[c.Swim.Name[1]%2]} })
	w.joinAll()
	h := w.hosts[0]
	h.ask(1, QueryParams{Name: "nodes", Nodes: []string{"n1", "n3", "nobody"}})
	h.ask(2, QueryParams{Name: "tags", Tags: map[string]string{"parity": "^odd$"}})
	h.ask(3, QueryParams{Name: "both", Nodes: []string{"n1", "n2"}, Tags: map[string]string{"parity": "even"}})
	w.respondUntil(time.Minute, func() bool { return h.isDone(1)() && h.isDone(2)() && h.isDone(3)() })
	h.checkAnswers(1, answersOf(false, "n1", "n3"))
	h.checkAnswers(2, answersOf(false, "n1", "n3"))
	h.checkAnswers(3, answersOf(false, "n2"))
	if len(w.hosts[4].delivered) != 0 {
		t.Errorf("a member that was not asked received %v", w.hosts[4].delivered)
	}
}

func TestRelaysBypassBrokenLink(t *testing.T) {
	w := newWorld(t, 44, 6)
	w.joinAll()
	asker, far := w.hosts[0], w.hosts[5]
	w.cut = func(from, to *host) bool { return from == far && to == asker }
	asker.ask(1, QueryParams{Name: "who", Nodes: []string{"n5"}, Ack: true, RelayFactor: 2, Timeout: 10 * time.Second})
	w.respondUntil(time.Minute, asker.isDone(1))
	asker.checkAnswers(1, answersOf(true, "n5"))
	var relayed uint64
	for _, h := range w.hosts {
		relayed += h.Stats().Queries.RelayPassedOn
	}
	if relayed == 0 {
		t.Error("no member relayed a reply")
	}
}

func TestQueriesCollectThroughLoss(t *testing.T) {
	w := newWorld(t, 45, 12)
	w.joinAll()
	w.loss = 0.2
	total := 0
	for i, h := range w.hosts {
		h.ask(Token(10+i), QueryParams{Name: "who", Ack: true, RelayFactor: 3, Timeout: 15 * time.Second})
		w.respondUntil(time.Minute, h.isDone(Token(10+i)))
		total += len(h.answers[Token(10+i)])
	}
	if total < 280 { // one of a hundred responses is lost with its three relayed copies
		t.Errorf("%d answers of 288, want nearly all", total)
	}
}

func TestPingQueryIsNotDelivered(t *testing.T) {
	w := newWorld(t, 46, 4)
	w.joinAll()
	h := w.hosts[3]
	h.ask(1, QueryParams{Name: eventbus.QueryPing, Ack: true})
	h.wait(1)
	if got, want := slices.Sorted(slices.Values(h.answers[1])), []string{"n0 ack", "n1 ack", "n2 ack", "n3 ack"}; !slices.Equal(got, want) {
		t.Errorf("acks %v, want %v", got, want)
	}
	for _, h := range w.hosts {
		if len(h.delivered) != 0 {
			t.Errorf("%s received %v", h.name, h.delivered)
		}
	}
}

func TestCancelledQueryAndFailedMembers(t *testing.T) {
	w := newWorld(t, 47, 4)
	w.joinAll()
	h := w.hosts[0]
	h.ask(1, QueryParams{Name: "nobody", Timeout: time.Hour})
	h.ask(2, QueryParams{Name: "who", Timeout: time.Hour})
	h.CancelQuery(w.now, 1)
	h.CancelQuery(w.now, 99)
	h.drain()
	if d := h.wait(1); d.Err != nil || d.Query.Why != eventbus.EndCancelled {
		t.Errorf("a cancelled query ended with %+v", d)
	}
	w.hosts[3].crash()
	w.hosts[3].queries = nil
	w.waitFor(time.Minute, "n3 fails", func() bool {
		for _, x := range w.hosts[:3] {
			queries := x.queries
			x.queries = nil
			for _, e := range queries {
				if e.Name == "who" {
					if err := x.Respond(w.now, e.QueryID(), nil); err != nil {
						t.Errorf("%s responds: %v", x.name, err)
					}
					x.drain()
				}
			}
		}
		return h.isDone(2)()
	})
	if d := h.dones[2]; d.Query.Why != eventbus.EndComplete || d.Query.Responses != 3 {
		t.Errorf("a query whose last member failed ended with %+v", d)
	}
}

func TestRespondReturnsReason(t *testing.T) {
	w := newWorld(t, 48, 2)
	w.joinAll()
	w.hosts[0].ask(1, QueryParams{Name: "who", Timeout: 5 * time.Second})
	w.run(time.Second)
	h := w.hosts[1]
	id := h.queries[0].QueryID()
	if err := h.Respond(w.now, id, make([]byte, 100_000)); !errors.Is(err, eventbus.ErrTooLarge) || !strings.Contains(err.Error(), "limit") {
		t.Errorf("a response of 100,000 bytes: %v", err)
	}
	big := strings.Repeat("x", 20_000) // too large for a packet, so it goes over a stream
	if err := h.Respond(w.now, id, []byte(big)); err != nil {
		t.Errorf("a response of 20,000 bytes: %v", err)
	}
	h.drain()
	if err := h.Respond(w.now, id, nil); !errors.Is(err, eventbus.ErrResponded) {
		t.Errorf("a second response: %v, want %v", err, eventbus.ErrResponded)
	}
	w.run(10 * time.Second)
	if got := w.hosts[0].answers[1]; !slices.Equal(slices.Sorted(slices.Values(got)), []string{"n1 response " + big, "n1 too large"}) {
		t.Errorf("%d answers, want a report and the large one", len(got))
	}
	h = w.hosts[0]
	if err := h.Respond(w.now, h.queries[0].QueryID(), nil); !errors.Is(err, eventbus.ErrDeadline) {
		t.Errorf("a late response: %v, want %v", err, eventbus.ErrDeadline)
	}
	if err := h.Respond(w.now, eventbus.QueryID{LTime: 1 << 40}, nil); !errors.Is(err, eventbus.ErrQueryUnknown) {
		t.Errorf("a response to nothing: %v, want %v", err, eventbus.ErrQueryUnknown)
	}
}

func TestOldProtocolRespondsToQueries(t *testing.T) {
	w := newWorld(t, 49, 2, func(c *Config) {
		if c.Swim.Name == "n1" {
			c.ProtocolVersion = 3
		}
	})
	w.joinAll()
	if _, err := w.hosts[1].Query(w.now, 1, QueryParams{Name: "who"}); !errors.Is(err, effect.ErrQueryVersion) {
		t.Errorf("query with protocol 3: %v, want %v", err, effect.ErrQueryVersion)
	}
	w.hosts[0].ask(1, QueryParams{Name: "who"})
	w.respondUntil(time.Minute, w.hosts[0].isDone(1))
	w.hosts[0].checkAnswers(1, answersOf(false, "n0", "n1"))
}

func TestLoneMemberRespondsToItsQuery(t *testing.T) {
	w := newWorld(t, 57, 2)
	h := w.hosts[0]
	h.ask(1, QueryParams{Name: "who", Ack: true})
	w.respondUntil(time.Second, h.isDone(1))
	h.checkAnswers(1, answersOf(true, "n0"))
	w.hosts[1].join(h)
	w.run(10 * time.Second)
	if len(w.hosts[1].delivered) != 0 {
		t.Errorf("a later member received %v", w.hosts[1].delivered)
	}
}

func TestQueryIsDroppedWhenOthersHaveLeft(t *testing.T) {
	w := newWorld(t, 58, 3)
	w.hosts[1].join(w.hosts[0])
	w.run(time.Second)
	leaver := w.hosts[1]
	leaver.ask(1, QueryParams{Name: "stop"})
	leaver.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 2) })
	w.run(300 * time.Millisecond)
	w.hosts[0].ask(1, QueryParams{Name: "who"})
	leaver.wait(2)
	leaver.crash()
	w.run(time.Hour)
	w.hosts[2].join(w.hosts[0])
	w.run(10 * time.Second)
	if len(w.hosts[2].delivered) != 0 {
		t.Errorf("an hour later a new member received %v", w.hosts[2].delivered)
	}
	if got := w.hosts[0].errorCounters(); len(got) != 0 {
		t.Errorf("trouble %v", got)
	}
}

func TestConcurrentQueriesAreIndependent(t *testing.T) {
	w := newWorld(t, 50, 5)
	w.joinAll()
	for i, h := range w.hosts { // all at one Lamport time
		h.ask(1, QueryParams{Name: fmt.Sprint("q", i), Ack: true, Timeout: 20 * time.Second})
	}
	w.respondUntil(time.Minute, func() bool {
		return !slices.ContainsFunc(w.hosts, func(h *host) bool { return !h.isDone(1)() })
	})
	for _, h := range w.hosts {
		h.checkAnswers(1, answersOf(true, "n0", "n1", "n2", "n3", "n4"))
	}
}

func TestLargeResponseArrivesOrIsCounted(t *testing.T) {
	for _, test := range []struct {
		limit, size     int
		blocksTCP       bool
		arrives, unsent int
	}{
		{limit: 1024, size: 20_000, arrives: 1},
		{limit: 1024, size: 20_000, blocksTCP: true, unsent: 1},
		{limit: 8000, size: 2000, arrives: 1},
		{limit: 8000, size: 2000, blocksTCP: true, unsent: 1},
		{limit: 100_000, size: 90_000, arrives: 1},
	} {
		w := newWorld(t, 50, 2, func(c *Config) { c.QueryResponseSizeLimit = test.limit })
		w.joinAll()
		w.rewrite = func(_, _ *host, m []byte) []byte { // the network drops fragments
			if len(m) > 1500 {
				return nil
			}
			return m
		}
		sender, h := w.hosts[0], w.hosts[1]
		sender.firewalled = test.blocksTCP
		sender.ask(1, QueryParams{Name: "who", Timeout: 5 * time.Second})
		w.run(time.Second)
		testutil.Require(t, h.Respond(w.now, h.queries[0].QueryID(), make([]byte, test.size)))
		h.drain()
		w.run(time.Minute)
		testutil.Want(t, fmt.Sprintf("%+v: responses", test), len(sender.answers[1]), test.arrives)
		testutil.Want(t, fmt.Sprintf("%+v: counted", test), h.errorCounters()["answers_unsent"], uint64(test.unsent))
	}
}

func TestCopiesForAFirewalledSenderLeaveStreamsForJoins(t *testing.T) {
	w := newWorld(t, 51, 2, func(c *Config) { c.QueryResponseSizeLimit, c.Swim.StreamTimeout = 8000, time.Minute })
	w.joinAll()
	sender, h, other := w.hosts[0], w.hosts[1], w.addHost()
	other.start()
	w.silent = sender
	const queries = 300
	for token := range Token(queries) {
		sender.ask(token+1, QueryParams{Name: "who", Nodes: []string{h.name}, Timeout: time.Minute})
	}
	w.waitFor(time.Minute, "the queries arrive", func() bool { return len(h.queries) == queries })
	for _, e := range h.queries {
		testutil.Require(t, h.Respond(w.now, e.QueryID(), make([]byte, 2000)))
	}
	h.drain()
	w.run(time.Second)
	testutil.Want(t, "joined", h.join(other).Joined, 1)
}
