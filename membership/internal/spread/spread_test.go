package spread

import (
	"net/netip"
	"testing"
	"time"

	"serf/broadcast"
	"serf/membership/internal/env"
	"serf/sim/testutil/membertest"
)

var start = membertest.Start

func newSender() (*Sender, *membertest.Network) {
	e, n := env.New("self", netip.AddrPort{}, start, nil, nil), new(membertest.Network)
	g := New(&env.Settings{MessageMax: 100, MaxQueueDepth: 1}, &e, n, nil)
	return &g, n
}

func TestUnicastsAreBounded(t *testing.T) {
	g, n := newSender()
	for range 2 * unicastsMax {
		g.Send(start, netip.AddrPort{}, []byte{1}, false)
	}
	g.Flush(start)
	if len(n.Packets) != unicastsMax || g.env.Stats.SendsDropped != unicastsMax {
		t.Errorf("%d were sent and %d dropped, want %d each", len(n.Packets), g.env.Stats.SendsDropped, unicastsMax)
	}
}

func TestFlushStopsAtAHeldQueryAndKeepsLaterMessages(t *testing.T) {
	g, n := newSender()
	g.SendAfter(start, time.Minute, netip.AddrPort{}, []byte("late"), false)
	g.Hold(start, 0, []byte("query"))
	if held := g.Flush(start); string(held) != "query" {
		t.Fatalf("got %q, want the query", held)
	}
	g.Send(start, netip.AddrPort{}, []byte("ack"), false)
	if held := g.Flush(start); held != nil || len(n.Packets) != 1 {
		t.Errorf("got %q and %d packets, want only the ack", held, len(n.Packets))
	}
	g.Flush(start.Add(time.Minute))
	if len(n.Packets) != 2 || g.Deadline() != env.Never {
		t.Errorf("%d packets and the deadline %d, want 2 and none", len(n.Packets), g.Deadline())
	}
}

func TestIntentThatAFullQueueDropsIsReported(t *testing.T) {
	g, _ := newSender()
	for _, m := range []string{"a", "b"} {
		if _, err := g.Track(start, Intents, []byte(m)); err != nil {
			t.Fatal(err)
		}
	}
	if f, ok := g.NextSent(); !ok || f.Why != broadcast.Dropped || g.InFlight(Intents) != 1 {
		t.Errorf("got %+v, %v with %d in flight, want one dropped and one in flight", f, ok, g.InFlight(Intents))
	}
}
