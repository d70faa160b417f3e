package eventbus

import (
	"testing"

	"serf/sim/testutil"
)

func TestMessagesForOneMemberAreNotQueries(t *testing.T) {
	q := newQueries(t)
	for to, want := range map[uint32]error{0: ErrOtherReceiver, ReceiverID("n00000"): nil, ReceiverID(""): ErrOtherReceiver} {
		b, _ := q.DatagramTo(to, []byte("x"))
		r, err := q.ReceiveAfter(start, b, nil, 0)
		wantError(t, "datagram", err, want)
		testutil.Want(t, "delivered", r.Datagram && string(r.Event.Payload) == "x" && !r.Rebroadcast, want == nil)
	}
	run := q.RunQuery()
	direct, _ := q.AppendDirectTo(nil, 1, nil)
	for message, want := range map[string]bool{string(AppendQuery(nil, &run)): true, string(direct): false, string(AppendQuery(nil, &run)[:90]): false} {
		_, ok := DecodeRunQuery([]byte(message))
		testutil.Want(t, "is a run", ok, want)
	}
	_, err := newQueries(t, func(c *QueryConfig) { c.GossipBytesMax = 200 }).Broadcast(make([]byte, 200), random())
	wantError(t, "broadcast beyond a packet", err, ErrTooLarge)
}

func TestBroadcastIsDeliveredOnceToOtherApplications(t *testing.T) {
	sender := newQueries(t)
	b, _ := sender.Broadcast([]byte("x"), random())
	for _, relayed := range []bool{false, true} {
		m := WithBroadcast(WithBroadcast(b, false), relayed)
		r, _ := newQueries(t).ReceiveAfter(start, m, nil, 0)
		testutil.Want(t, "delivered to the application", r.Application, true)
		testutil.Want(t, "delivered as a query", r.Deliver, false)
		testutil.Want(t, "named", r.Named, false)
		testutil.Want(t, "relayed", r.Rebroadcast, relayed)
		testutil.Want(t, "sender", r.Event.From, "n00000")
		testutil.Want(t, "payload", string(r.Event.Payload), "x")
		r, _ = sender.ReceiveAfter(start, m, nil, 0)
		testutil.Want(t, "delivered to its sender", r.Application, false)
	}
	_, err := sender.Broadcast(make([]byte, BroadcastBytesMax+1), random())
	wantError(t, "long broadcast", err, ErrTooLarge)
	_, err = sender.AppendDirectTo(nil, 1, make([]byte, MessageBytesMax+1))
	wantError(t, "long message", err, ErrTooLarge)
}
