package agent

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

// sendStop sends a query, and returns when to has delivered it.
func sendStop(t *testing.T, from, to *Agent, p QueryParams) *Query {
	t.Helper()
	events := to.Subscribe(FilterTypes(QueryEvent), 1, DropNewest)
	p.Name = "stop"
	q, err := from.Query(t.Context(), p)
	testutil.Require(t, err)
	_, err = events.Next(t.Context())
	testutil.Require(t, err)
	return q
}

func TestRepliesAreSentDespiteAnImmediateStop(t *testing.T) {
	both := []ReplyKind{ReplyAck, ReplyResponse}
	for kind, tt := range map[string]struct {
		response []byte
		exits    bool // the process ends, so that Shutdown can send nothing
		want     []ReplyKind
	}{
		"ack":    {nil, true, both[:1]},
		"packet": {make([]byte, 10), true, both},
		"stream": {make([]byte, 10_000), false, both},
	} {
		t.Run(kind, func(t *testing.T) {
			for range 10 { // the timer of the event loop races with the stop
				withWorld(t, func(t *testing.T, w *world) {
					agents := w.cluster(2)
					q := sendStop(t, agents[0], agents[1], QueryParams{Nodes: []string{name(2)}, Ack: true})
					if tt.response != nil {
						testutil.Require(t, agents[1].Respond(t.Context(), q.ID(), tt.response))
					}
					w.isolate(2, tt.exits)
					testutil.Require(t, agents[1].Shutdown())
					var got []ReplyKind
					for r, err := range q.All(t.Context()) {
						testutil.Require(t, err)
						got = append(got, r.Kind)
					}
					testutil.WantList(t, "replies", got, tt.want...)
				})
			}
		})
	}
}

func TestShutdownGivesUpOnAnUnreachableSender(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		q := sendStop(t, agents[0], agents[1], QueryParams{Nodes: []string{name(2)}, Ack: true})
		w.isolate(1, true)
		testutil.Require(t, agents[1].Respond(t.Context(), q.ID(), make([]byte, 10_000)))
		began := time.Now()
		testutil.Require(t, agents[1].Shutdown())
		testutil.Want(t, "wait", time.Since(began), lingerTimeout)
		w.wantLine(agents[1], "dropped unsent query responses")
	})
}

// With so many relays, two members delay their replies as those of a large cluster do.
func TestShutdownSendsDelayedReplies(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		q := sendStop(t, agents[0], agents[1], QueryParams{RelayFactor: 255})
		testutil.Require(t, agents[1].Respond(t.Context(), q.ID(), nil))
		testutil.Require(t, agents[1].Shutdown())
		r, err := q.Next(t.Context())
		testutil.Require(t, err)
		testutil.Want(t, "responder", r.From, agents[1].Name())
	})
}

func TestFlushPassesOnTheEventOfAShortOutage(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(3)
		w.pass(15 * time.Second)
		w.isolate(1, true)
		testutil.Require(t, agents[0].UserEvent(t.Context(), "bye", nil, false))
		w.pass(2 * time.Second)
		w.isolate(1, false)
		testutil.Require(t, agents[0].Flush(t.Context()))
		testutil.Require(t, agents[0].Shutdown())
		w.pass(time.Minute)
		testutil.Want(t, "runs on a peer", countLines(agents[2].log, "user-event: bye"), 1)
		testutil.Want(t, "reports of a loss", countLines(agents[0].log, "may be lost"), 0)
	})
}
