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

var aliveCase = testutil.CodecTest[AliveMessage]{
	Draw: func(t *rapid.T) AliveMessage {
		return AliveMessage{
			Incarnation: rapid.Uint32().Draw(t, "incarnation"),
			Node:        testutil.DrawName(t, "node"),
			Addr:        testutil.DrawAddr(t, "addr"),
			Meta:        testutil.DrawBytes(t, "meta"),
			Versions:    testutil.DrawBytes(t, "versions"),
		}
	},
	Append: AppendAlive,
	Decode: DecodeAlive,
	Short:  msgpack.ErrShort,
	Sizes: map[int]AliveMessage{
		44: {},
		44 + 4 + 4 + 6 + 2 + 6: {Incarnation: 1, Node: []byte("node-a"), Addr: netip.MustParseAddrPort("127.0.0.1:7946"),
			Meta: []byte("meta"), Versions: []byte("\x01\x05\x02\x02\x05\x04")},
	},
}

func TestAliveCodec(t *testing.T) { aliveCase.Run(t) }

func TestAliveDoesNotAllocate(t *testing.T) {
	m := AliveMessage{Incarnation: 1 << 20, Node: []byte("node-a"), Addr: netip.MustParseAddrPort("[fd00::1]:7946"),
		Meta: make([]byte, 512), Versions: []byte("\x01\x05\x02\x02\x05\x04")}
	buf := make([]byte, 0, 1400)
	testutil.CheckAllocs(t, "alive", 0, func() {
		buf = AppendAlive(buf[:0], &m)
		if _, err := DecodeAlive(buf); err != nil {
			t.Fatal(err)
		}
	})
}

func TestAliveWithInvalidAddressIsRejected(t *testing.T) {
	for _, addr := range []string{"\xa1x", "\xa312\x00", "\xa512345", "\xaf123456789012345", "\xb112345678901234567"} {
		_, err := DecodeAlive([]byte("\x04\x81\xa4Addr" + addr))
		var decodeError *DecodeError
		if !errors.Is(err, ErrAddress) || !errors.As(err, &decodeError) || decodeError.Field != "Addr" {
			t.Errorf("address of %d bytes: got %v, want %v in Addr", len(addr)-1, err, ErrAddress)
		}
	}
}

func TestEmptyAddressIsNone(t *testing.T) {
	for _, addr := range []string{"\xa0", "\xc0"} {
		m, err := DecodeAlive([]byte("\x04\x81\xa4Addr" + addr))
		if err != nil || m.Addr.Addr().IsValid() {
			t.Errorf("address %x: got %v and %v, want none", addr, m.Addr, err)
		}
	}
}

// Fewer than six version bytes are treated as unknown versions.
func TestParseVersions(t *testing.T) {
	tests := []struct {
		raw  string
		want table.Versions
	}{
		{"", table.Versions{}},
		{"\x01\x05\x02\x02\x05", table.Versions{}},
		{"\x01\x05\x02\x02\x05\x04", table.Versions{1, 5, 2, 2, 5, 4}},
		{"\x01\x05\x02\x02\x05\x04\x07", table.Versions{1, 5, 2, 2, 5, 4}},
	}
	for _, tt := range tests {
		if got := ParseVersions([]byte(tt.raw)); got != tt.want {
			t.Errorf("%x: got %v, want %v", tt.raw, got, tt.want)
		}
	}
}

var suspectCase = testutil.CodecTest[SuspectMessage]{
	Draw: func(t *rapid.T) SuspectMessage {
		return SuspectMessage{
			Incarnation: rapid.Uint32().Draw(t, "incarnation"),
			Node:        testutil.DrawName(t, "node"),
			From:        testutil.DrawName(t, "from"),
		}
	},
	Append: AppendSuspect,
	Decode: DecodeSuspect,
	Short:  msgpack.ErrShort,
	Sizes: map[int]SuspectMessage{
		27: {},
		39: {Incarnation: 3, Node: []byte("node-b"), From: []byte("node-a")},
	},
}

var deadCase = testutil.CodecTest[DeadMessage]{
	Draw:   func(t *rapid.T) DeadMessage { return DeadMessage(suspectCase.Draw(t)) },
	Append: AppendDead,
	Decode: DecodeDead,
	Short:  msgpack.ErrShort,
	Sizes:  map[int]DeadMessage{27: {}, 31: {Incarnation: 1 << 16}},
}

func TestSuspectCodec(t *testing.T) { suspectCase.Run(t) }

func TestDeadCodec(t *testing.T) { deadCase.Run(t) }

func TestSuspectAndDeadDoNotAllocate(t *testing.T) {
	node, from := "a name of more than thirty-two bytes, b", "a name of more than thirty-two bytes, a"
	buf := make([]byte, 0, 1400)
	testutil.CheckAllocs(t, "suspect and dead", 0, func() {
		buf = AppendSuspect(buf[:0], &SuspectMessage{Incarnation: 1 << 20, Node: []byte(node), From: []byte(from)})
		if _, err := DecodeSuspect(buf); err != nil {
			t.Fatal(err)
		}
		buf = AppendDead(buf[:0], &DeadMessage{Incarnation: 1 << 20, Node: []byte(node), From: []byte(from)})
		if _, err := DecodeDead(buf); err != nil {
			t.Fatal(err)
		}
	})
}
