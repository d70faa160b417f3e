package wire

import (
	"errors"
	"net/netip"
	"testing"

	"pgregory.net/rapid"

	"serf/sim/testutil"
	"serf/swim/internal/table"
	"serf/swim/msgpack"
)

// drawOptional returns nil for empty values, as omitted fields are decoded.
func drawOptional(t *rapid.T, label string) []byte {
	if b := testutil.DrawName(t, label); len(b) > 0 {
		return b
	}
	return nil
}

func TestDecodeErrorsHavePositions(t *testing.T) {
	tests := []struct {
		name, in string
		want     string
		is       error
	}{
		{"nothing", "", "swim: decode suspect at byte 0: input too short", msgpack.ErrShort},
		{"other type", "\x04\x80", "swim: decode suspect at byte 1: wrong type", msgpack.ErrType},
		{"body is a number", "\x03\x05", "swim: decode suspect at byte 2: wrong type", msgpack.ErrType},
		{"key is a number", "\x03\x82\xa4From\xa0\x01\x02", "swim: decode suspect at byte 9: wrong type", msgpack.ErrType},
		{"name is a number", "\x03\x81\xa4Node\x05", "swim: decode suspect: Node at byte 8: wrong type", msgpack.ErrType},
		{"too large", "\x03\x81\xabIncarnation\xcf\x00\x00\x00\x01\x00\x00\x00\x00", "swim: decode suspect: Incarnation at byte 23: value out of range", msgpack.ErrRange},
		{"unknown field", "\x03\x81\xa2Zz\xc1", "swim: decode suspect at byte 6: reserved byte c1", msgpack.ErrReserved},
	}
	for _, tt := range tests {
		m, err := DecodeSuspect([]byte(tt.in))
		var decodeError *DecodeError
		if !errors.As(err, &decodeError) || !errors.Is(err, tt.is) || err.Error() != tt.want {
			t.Errorf("%s: got %+v and %v, want %v", tt.name, m, err, tt.want)
		}
	}
}

func TestMessageTypesHaveNames(t *testing.T) {
	for kind, want := range map[MessageType]string{TypePing: "ping", TypeIndirectPing: "indirect ping", TypeAck: "ack", TypeSuspect: "suspect",
		TypeAlive: "alive", TypeDead: "dead", TypePushPull: "push/pull", TypeUser: "user", TypeNack: "nack", TypeError: "error", 244: "type 244"} {
		if got := kind.String(); got != want {
			t.Errorf("type %d: got %q, want %q", uint8(kind), got, want)
		}
	}
}

var (
	benchPing = Ping{Sequence: 1 << 20, Node: []byte("node-00002"), Source: netip.MustParseAddrPort("10.1.0.1:7946"), SourceNode: []byte("node-00001")}
	benchAck  = Ack{Sequence: 1 << 20, Payload: make([]byte, 130)}

	benchAlive = AliveMessage{Incarnation: 7, Node: []byte("node-00001"), Addr: netip.MustParseAddrPort("10.1.0.1:7946"),
		Meta: make([]byte, 40), Versions: []byte("\x01\x05\x02\x02\x05\x05")}
)

func BenchmarkEncodePing(b *testing.B) {
	buf := make([]byte, 0, 1400)
	b.ReportAllocs()
	for b.Loop() {
		buf = AppendPing(buf[:0], &benchPing)
	}
}

func BenchmarkDecodePing(b *testing.B) {
	buf := AppendPing(nil, &benchPing)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := DecodePing(buf); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkEncodeAck(b *testing.B) {
	buf := make([]byte, 0, 1400)
	b.ReportAllocs()
	for b.Loop() {
		buf = AppendAck(buf[:0], &benchAck)
	}
}

func BenchmarkDecodeAck(b *testing.B) {
	buf := AppendAck(nil, &benchAck)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := DecodeAck(buf); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkEncodeAlive(b *testing.B) {
	buf := make([]byte, 0, 1400)
	b.ReportAllocs()
	for b.Loop() {
		buf = AppendAlive(buf[:0], &benchAlive)
	}
}

func BenchmarkDecodeAlive(b *testing.B) {
	buf := AppendAlive(nil, &benchAlive)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := DecodeAlive(buf); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkEncodeState10000(b *testing.B) {
	s := bigState(10000)
	b.ReportAllocs()
	for b.Loop() {
		AppendState(nil, s)
	}
}

func BenchmarkEncodeState10000Reused(b *testing.B) {
	s := bigState(10000)
	buf := AppendState(nil, s)
	b.SetBytes(int64(len(buf)))
	b.ReportAllocs()
	for b.Loop() {
		buf = AppendState(buf[:0], s)
	}
}

func BenchmarkDecodeState10000(b *testing.B) {
	buf := AppendState(nil, bigState(10000))
	b.SetBytes(int64(len(buf)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := DecodeState(buf); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkDecodeState10000Known(b *testing.B) {
	s := bigState(10000)
	buf, known := AppendState(nil, s), &table.View{Members: s.Members}
	b.SetBytes(int64(len(buf)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := DecodeStateSharing(buf, known); err != nil {
			b.Fatal(err)
		}
	}
}

func TestPortRule(t *testing.T) {
	for _, c := range []struct {
		ignored                  bool
		port, received, complete uint16
	}{{false, 0, 7, 7}, {false, 9, 9, 9}, {true, 9, 7, 9}} {
		p, a := PortRule{Default: 7, Ignored: c.ignored}, netip.AddrPortFrom(netip.IPv6Loopback(), c.port)
		if p.Received(a).Port() != c.received || p.Complete(a).Port() != c.complete {
			t.Errorf("%+v: got %s and %s", c, p.Received(a), p.Complete(a))
		}
	}
}

func TestUnknownMessageTypeIsNamedByItsNumber(t *testing.T) {
	for kind, want := range map[MessageType]string{TypeNack: "nack", 7: "type 7", 200: "type 200"} {
		testutil.Want(t, "name", kind.String(), want)
	}
}
