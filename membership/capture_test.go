package membership

import (
	"bytes"
	"net/netip"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

// newCapturedCluster returns a testCluster with the three members of the captured run. local is one
// of them.
func newCapturedCluster(local string) *testCluster {
	cfg := DefaultLAN()
	cfg.Swim.Name = local
	for i, name := range []string{"node-a", "node-b", "node-c"} {
		if name == local {
			cfg.Swim.Advertise = capturedAddr(i)
		}
	}
	m := newTestClusterOf(cfg)
	for i, name := range []string{"node-a", "node-b", "node-c"} {
		info := roleInfo(name, "")
		info.Addr, info.Versions = capturedAddr(i), swim.Versions{1, 5, 2, 2, 5, 5}
		if err := m.table.OnJoin(0, info); err != nil {
			panic(err)
		}
	}
	return m
}

func capturedAddr(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 77, 1, byte(i + 1)}), 7946)
}

// The messages were captured between members with HashiCorp Serf. Each member must reply to them
// with the same bytes.
func TestCapturedQueryGetsReferenceReplies(t *testing.T) {
	var vs []struct{ Description, Message, From, To, Hex string }
	testutil.ReadVectorsOf(t, "../eventbus", "capture_query_relay.json", &vs)
	find := func(from, message string, to netip.AddrPort, i int) []byte {
		t.Helper()
		for _, v := range vs {
			if v.From == from && v.Message == message && v.To == to.String() {
				if i == 0 {
					return membertest.Unhex(t, v.Hex)
				}
				i--
			}
		}
		t.Fatalf("no %s from %s to %v", message, from, to)
		return nil
	}
	query := find("node-a", "query", capturedAddr(1), 0)
	ack := find("node-c", "query_response", capturedAddr(0), 0)
	relay := find("node-c", "relay", capturedAddr(1), 0)

	c := newCapturedCluster("node-c")
	c.onMessage(c.now, query)
	sent := map[string]int{}
	for _, s := range c.unicasts() {
		switch {
		case s.To == capturedAddr(0) && bytes.Equal(s.Message, ack):
			sent["ack"]++
		case s.To == capturedAddr(1) && bytes.Equal(s.Message, relay):
			sent["relay"]++
		default:
			t.Errorf("node-c sends %x to %v", s.Message, s.To)
		}
	}
	if sent["ack"] != 1 || sent["relay"] != 1 {
		t.Errorf("node-c sends %v, want one ack and one relayed ack", sent)
	}
	if n := c.gossip.Len(spread.Queries); n != 1 {
		t.Errorf("%d queries are gossiped on, want 1", n)
	}

	b := newCapturedCluster("node-b")
	b.onMessage(b.now, query)
	if len(b.unicasts()) != 0 {
		t.Errorf("node-b, which was not asked, sends %d messages", len(b.unicasts()))
	}
	b.onMessage(b.now, relay)
	if len(b.unicasts()) != 1 || b.unicasts()[0].To != capturedAddr(0) || !bytes.Equal(b.unicasts()[0].Message, ack) {
		t.Errorf("node-b forwards %+v, want the ack to node-a", b.unicasts())
	}
	b.onMessage(b.now, eventbus.AppendRelayTo(nil, capturedAddr(7), "node-a", ack))
	if len(b.unicasts()) != 1 || b.Stats().Queries.RelayRefused != 1 {
		t.Error("node-b relays an ack to a non-member")
	}
}

func TestForgedClocksAreRejected(t *testing.T) {
	m := newCapturedCluster("node-a")
	for _, b := range [][]byte{
		eventbus.AppendUser(nil, &eventbus.UserMessage{LTime: 1<<64 - 1, Name: []byte("x")}),
		eventbus.AppendQuery(nil, &eventbus.QueryMessage{LTime: 1<<64 - 1, Name: []byte("x"), Timeout: time.Second}),
		encodePushPull(&roster.PushPull{LTime: 1<<64 - 1, EventLTime: 1<<64 - 1, QueryLTime: 1<<64 - 1}),
	} {
		m.onMessage(m.now, b)
		if b[0] == byte(wire.TypePushPull) {
			m.mergeUserState(m.now, b, delivery.MergeOptions{IgnoreOld: true})
		}
	}
	if e, q, c := m.Cluster.events.Time(), m.queries.Time(), m.table.Time(); e != 1 || q != 1 || c != 1 || m.Cluster.events.MinTime() != 0 {
		t.Errorf("clocks %d, %d, %d, least time %d; want them unmoved", e, q, c, m.Cluster.events.MinTime())
	}
}
