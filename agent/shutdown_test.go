package agent

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

// sendStop sends a query, and returns when to has delivered it.
func sendStop(t *testing.T, from, to *Agent) *Query {
	t.Helper()
	events := to.Subscribe(FilterTypes(QueryEvent), 1, DropNewest)
	q, err := from.Query(t.Context(), QueryParams{Name: "stop", Nodes: []string{to.Name()}, Ack: true})
	testutil.Require(t, err)
	_, err = events.Next(t.Context())
	testutil.Require(t, err)
	return q
}

func TestRepliesAreSentDespiteAnImmediateShutdown(t *testing.T) {
	for name, tt := range map[string]struct {
		response []byte
		want     []ReplyKind
	}{
		"ack":    {nil, []ReplyKind{ReplyAck}},
		"packet": {make([]byte, 10), []ReplyKind{ReplyAck, ReplyResponse}},
		"stream": {make([]byte, 10_000), []ReplyKind{ReplyAck, ReplyResponse}},
	} {
		t.Run(name, func(t *testing.T) {
			for range 20 { // the event loop chooses at random between its timer and the shutdown
				withWorld(t, func(t *testing.T, w *world) {
					agents := w.cluster(2)
					q := sendStop(t, agents[0], agents[1])
					if tt.response != nil {
						testutil.Require(t, agents[1].Respond(t.Context(), q.ID(), tt.response))
					}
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
		q := sendStop(t, agents[0], agents[1])
		w.isolate(1, true)
		testutil.Require(t, agents[1].Respond(t.Context(), q.ID(), make([]byte, 10_000)))
		began := time.Now()
		testutil.Require(t, agents[1].Shutdown())
		testutil.Want(t, "wait", time.Since(began), lingerTimeout)
		w.wantLine(agents[1], "dropped unsent query responses")
	})
}
