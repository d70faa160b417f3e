package eventbus

import (
	"net/netip"
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestRepliesWaitForTheirDestinationToJoin(t *testing.T) {
	known := false
	q := newQueries(t, func(c *QueryConfig) { c.HeldMax, c.Known = 2, func(string, netip.AddrPort) bool { return known } })
	for id, name := range []string{"", "a", "b", "c"} {
		m := received()
		m.ID, m.SourceNode, m.Flags, m.RelayFactor, m.Timeout = uint32(id), []byte(name), FlagAck, 1, time.Duration(4-id)*time.Second
		receive(t, q, m)
	}
	testutil.Want(t, "not held: without a name, and beyond the limit", q.Stats().AckRefused, 2)
	testutil.Want(t, "deadline", q.NextDeadline(), start.Add(2*time.Second))
	testutil.Want(t, "released for another address", len(q.Release("a")), 0)
	known = true
	released := q.Release("a")
	ack, _ := DecodeResponse(released[0].Message)
	relay, _ := decodeRelay(released[0].Relay)
	testutil.Want(t, "released replies", len(released), 1)
	testutil.Want(t, "ID of the ack", ack.ID, 1)
	testutil.Want(t, "destination of the relay", string(relay.Node), "a")
	testutil.Want(t, "released again", len(q.Release("a")), 0)
	q.HandleDeadline(start.Add(2 * time.Second))
	testutil.Want(t, "expired: AckRefused", q.Stats().AckRefused, 3)
	testutil.Want(t, "expired: no deadline", q.NextDeadline().IsZero(), true)
}

func TestReplyWithoutAnAddressIsNotHeld(t *testing.T) {
	q, m := newQueries(t, func(c *QueryConfig) { c.HeldMax = 1 }), received()
	m.Addr = nil
	_, err := q.Respond(start, receive(t, q, m).Event.QueryID(), nil)
	wantError(t, "response", err, ErrNotMember)
}
