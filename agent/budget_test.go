package agent

import (
	"testing"
	"time"

	"serf/agent/internal/link"
	"serf/swim"
	"serf/transport"
	"serf/transport/envelope"
	"serf/transport/memnet"
)

// discardEndpoint discards and counts sent packets.
type discardEndpoint struct {
	*memnet.Endpoint
	sent int
}

func (s *discardEndpoint) WriteBatch(out []transport.Outgoing) (int, error) {
	s.sent += len(out)
	return 0, nil
}

// newPingResponder returns a function that passes an encrypted ping through the packet reader and
// the event loop, which sends an encrypted ack to end.
func newPingResponder(tb testing.TB) (answer func(), end *discardEndpoint) {
	tb.Helper()
	e, err := memnet.New(memnet.Config{}).Listen(addr(1))
	if err != nil {
		tb.Fatal(err)
	}
	end = &discardEndpoint{Endpoint: e}
	cfg := Config{Cluster: clusterConfig("n1"), Envelope: envelope.Default(), Keyring: testKeyring(tb, 'k')}
	cfg = cfg.withDefaults()
	cfg.Envelope.ReplayWindow = 0 // the same packet arrives again and again
	a, l, err := assemble(cfg, end)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		a.cancel()
		l.timer.Stop()
		_ = e.Close()
	})
	ping := swim.AppendPing(nil, &swim.Ping{Sequence: 1, Node: []byte("n1")})
	sealed, err := link.NewSealer(cfg.Envelope).SealPacket(nil, cfg.Keyring, ping, []uint16{uint16(len(ping))}, false)
	if err != nil {
		tb.Fatal(err)
	}
	packet := transport.Packet{From: addr(2), Data: sealed}
	now := time.Now()
	return func() {
		now = now.Add(time.Microsecond)
		packet.At = now
		a.link.OpenPacket(&packet)
		l.onMessages()
		l.endIteration(now)
	}, end
}

func TestPingAckAllocatesLittle(t *testing.T) {
	respond, end := newPingResponder(t)
	respond()
	before := end.sent
	if got := testing.AllocsPerRun(1000, respond); got > pingAllocsMax {
		t.Errorf("%v allocations per ping, want at most %d", got, pingAllocsMax)
	}
	if end.sent-before < 1000 {
		t.Errorf("%d acks were sent for 1000 pings", end.sent-before)
	}
}

func BenchmarkPingToAck(b *testing.B) {
	respond, _ := newPingResponder(b)
	b.ReportAllocs()
	for b.Loop() {
		respond()
	}
}
