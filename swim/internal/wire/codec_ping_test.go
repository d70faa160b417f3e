package wire

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"serf/sim/testutil"
	"serf/swim/msgpack"
)

var pingCase = testutil.CodecTest[Ping]{
	Draw: func(t *rapid.T) Ping {
		return Ping{
			Sequence:   rapid.Uint32().Draw(t, "sequence"),
			Node:       testutil.DrawName(t, "node"),
			Source:     testutil.DrawAddr(t, "source"),
			SourceNode: drawOptional(t, "source node"),
		}
	},
	Append: AppendPing,
	Decode: DecodePing,
	Short:  msgpack.ErrShort,
	Sizes: map[int]Ping{
		15: {},
		16: {Node: []byte("b")},
		70: {Sequence: 128, Node: []byte("node-b"), Source: netip.MustParseAddrPort("127.0.0.1:7946"), SourceNode: []byte("node-a")},
		82: {Sequence: 128, Node: []byte("node-b"), Source: netip.MustParseAddrPort("[::1]:7946"), SourceNode: []byte("node-a")},
	},
}

func TestPingCodec(t *testing.T) { pingCase.Run(t) }

// Names that are stored as strings, and their lookup, must not allocate either.
func TestPingDoesNotAllocate(t *testing.T) {
	name, source := strings.Repeat("b", 100), netip.MustParseAddrPort("127.0.0.1:7946")
	buf := make([]byte, 0, 1400)
	known := map[string]int{name: 1}
	testutil.CheckAllocs(t, "ping", 0, func() {
		buf = AppendPing(buf[:0], &Ping{Sequence: 1 << 20, Node: []byte(name), Source: source, SourceNode: []byte(name)})
		m, err := DecodePing(buf)
		if err != nil || known[string(m.Node)] != 1 {
			t.Fatalf("got %+v, %v", m, err)
		}
	})
}

var indirectPingCase = testutil.CodecTest[IndirectPing]{
	Draw: func(t *rapid.T) IndirectPing {
		return IndirectPing{
			Sequence:   rapid.Uint32().Draw(t, "sequence"),
			Target:     testutil.DrawAddr(t, "target"),
			Node:       testutil.DrawName(t, "node"),
			WantNack:   rapid.Bool().Draw(t, "nack"),
			Source:     testutil.DrawAddr(t, "source"),
			SourceNode: drawOptional(t, "source node"),
		}
	},
	Append: AppendIndirectPing,
	Decode: DecodeIndirectPing,
	Short:  msgpack.ErrShort,
	Sizes: map[int]IndirectPing{
		35: {},
		42: {Target: netip.MustParseAddrPort("127.0.0.1:7946"), Node: []byte("c"), WantNack: true},
	},
}

func TestIndirectPingCodec(t *testing.T) { indirectPingCase.Run(t) }

func TestIndirectPingDoesNotAllocate(t *testing.T) {
	m := IndirectPing{Sequence: 1 << 20, Target: netip.MustParseAddrPort("127.0.0.2:7946"), Node: []byte("node-c"), WantNack: true,
		Source: netip.MustParseAddrPort("127.0.0.1:7946"), SourceNode: []byte("node-a")}
	buf := make([]byte, 0, 1400)
	testutil.CheckAllocs(t, "indirect ping", 0, func() {
		buf = AppendIndirectPing(buf[:0], &m)
		if _, err := DecodeIndirectPing(buf); err != nil {
			t.Fatal(err)
		}
	})
}

var ackCase = testutil.CodecTest[Ack]{
	Draw: func(t *rapid.T) Ack {
		return Ack{Sequence: rapid.Uint32().Draw(t, "sequence"), Payload: testutil.DrawBytes(t, "payload")}
	},
	Append: AppendAck,
	Decode: DecodeAck,
	Short:  msgpack.ErrShort,
	Sizes: map[int]Ack{
		18:      {},
		18 + 4:  {Payload: []byte("1234")},
		18 + 42: {Payload: make([]byte, 40)},
		18 + 44: {Payload: make([]byte, 40), Sequence: 256},
	},
}

var nackCase = testutil.CodecTest[Nack]{
	Draw:   func(t *rapid.T) Nack { return Nack{Sequence: rapid.Uint32().Draw(t, "sequence")} },
	Append: AppendNack,
	Decode: DecodeNack,
	Short:  msgpack.ErrShort,
	Sizes:  map[int]Nack{9: {}, 10: {Sequence: 128}, 11: {Sequence: 256}, 13: {Sequence: 1 << 16}},
}

func TestAckCodec(t *testing.T) { ackCase.Run(t) }

func TestBusyAckKeepsItsOtherFields(t *testing.T) {
	for _, digest := range [][]byte{nil, []byte("digest")} {
		got, err := DecodeAck(AppendAck([]byte("before"), &Ack{Sequence: 1 << 20, Digest: digest, Busy: true})[len("before"):])
		if err != nil || !got.Busy || got.Sequence != 1<<20 || string(got.Digest) != string(digest) {
			t.Errorf("digest %q: got %+v, %v", digest, got, err)
		}
	}
}

func TestNackCodec(t *testing.T) { nackCase.Run(t) }

func TestAckAndNackDoNotAllocate(t *testing.T) {
	payload := make([]byte, 150)
	buf := make([]byte, 0, 1400)
	testutil.CheckAllocs(t, "ack and nack", 0, func() {
		buf = AppendAck(buf[:0], &Ack{Sequence: 1 << 20, Payload: payload})
		if _, err := DecodeAck(buf); err != nil {
			t.Fatal(err)
		}
		buf = AppendNack(buf[:0], &Nack{Sequence: 1 << 20})
		if _, err := DecodeNack(buf); err != nil {
			t.Fatal(err)
		}
	})
}

// TestFastDecodersMatchGeneralOnes truncates typical messages and changes each byte. Everything
// that a fast decoder accepts must give the same result as the general decoder.
func TestFastDecodersMatchGeneralOnes(t *testing.T) {
	for _, name := range []string{"b", strings.Repeat("b", 40)} {
		ping := AppendPing(nil, &Ping{Sequence: 1 << 20, Node: []byte(name), Source: netip.MustParseAddrPort("10.1.2.3:7946"), SourceNode: []byte("a")})
		changed(t, ping, func(b []byte) (any, any, error, bool) {
			var usual Ping
			ok := readFastPing(b, &usual)
			all, err := decodeAnyPing(b)
			return usual, all, err, ok
		})
		ack := AppendAck(nil, &Ack{Sequence: 1 << 20, Payload: []byte(name)})
		changed(t, ack, func(b []byte) (any, any, error, bool) {
			usual, ok := readFastAck(b)
			all, err := decodeAnyAck(b)
			return usual, all, err, ok
		})
	}
}

// changed calls read with all variations of b. read returns the results of both decoders, and
// whether the fast one accepted.
func changed(t *testing.T, b []byte, read func([]byte) (usual, all any, err error, ok bool)) {
	t.Helper()
	if _, _, _, ok := read(b); !ok {
		t.Errorf("%x is not of the usual form", b)
	}
	check := func(b []byte) {
		if usual, all, err, ok := read(b); ok && (err != nil || !reflect.DeepEqual(usual, all)) {
			t.Fatalf("%x: got %+v, want %+v, %v", b, usual, all, err)
		}
	}
	for i := range b {
		check(b[:i])
		was := b[i]
		for change := range 256 {
			b[i] = byte(change)
			check(b)
		}
		b[i] = was
	}
}
