package coordinate

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/sim/testutil"
	"serf/swim/msgpack"
)

// longBytes is the length of a payload of HashiCorp Serf.
const longBytes = 130

// longPayload returns the payload for c in the encoding of HashiCorp Serf.
func longPayload(c *Coordinate) []byte {
	dst := msgpack.AppendMap([]byte{version}, 4)
	dst = appendLongFloat(msgpack.AppendRawString(dst, "Adjustment"), c.Adjustment)
	dst = appendLongFloat(msgpack.AppendRawString(dst, "Error"), c.Error)
	dst = appendLongFloat(msgpack.AppendRawString(dst, "Height"), c.Height)
	dst = msgpack.AppendArray(msgpack.AppendRawString(dst, "Vec"), Dimensions)
	for _, x := range c.Vec {
		dst = appendLongFloat(dst, x)
	}
	return dst
}

// appendLongFloat appends v as a 64-bit float of MessagePack.
func appendLongFloat(dst []byte, v float64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, 0xcb), math.Float64bits(v))
}

func TestPayloadRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := anyCoordinate().Draw(t, "c")
		b := longPayload(&c)
		if len(b) != longBytes {
			t.Fatalf("got %d bytes, want %d", len(b), longBytes)
		}
		if got, err := DecodePayload(b); err != nil || !sameBits(got, c) {
			t.Fatalf("got %+v, %v; want %+v", got, err, c)
		}
	})
}

func TestEveryTruncatedPayloadIsShort(t *testing.T) {
	c := Initial()
	b := longPayload(&c)
	for n := 1; n < len(b); n++ {
		if _, err := DecodePayload(b[:n]); !errors.Is(err, msgpack.ErrShort) {
			t.Errorf("%d bytes: got %v, want %v", n, err, msgpack.ErrShort)
		}
	}
}

func TestShortPayloadIsExactToNanoseconds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		number := rapid.Float64Range(-0.25, 0.25) // seconds: farther than any two places on earth
		want := Coordinate{Error: rapid.Float64Range(0, 1.5).Draw(t, "error"), Adjustment: number.Draw(t, "adjustment"), Height: rapid.Float64Range(1e-5, 0.25).Draw(t, "height")}
		for i := range want.Vec {
			want.Vec[i] = number.Draw(t, "x")
		}
		b := AppendPayload(nil, &want)
		if len(b) != 86 {
			t.Fatalf("got %d bytes, want 86", len(b))
		}
		got, err := DecodePayload(b)
		if err != nil || got.Check() != nil {
			t.Fatalf("got %+v, %v, %v", got, err, got.Check())
		}
		fresh := Initial()
		if off := got.DistanceTo(&fresh) - want.DistanceTo(&fresh); off.Abs() > 100*time.Nanosecond {
			t.Errorf("the distance is off by %v", off)
		}
	})
}

func TestPayloadLeniency(t *testing.T) {
	eight := Coordinate{Vec: [Dimensions]float64{1, 2, 3, 4, 5, 6, 7, 8}, Error: 1, Adjustment: 2, Height: 3}
	onlyVec := Coordinate{Vec: eight.Vec}
	tests := []struct {
		name, hex string
		want      Coordinate
		err       error
	}{
		{"list in order of declaration", "0194980102030405060708010203", eight, nil},
		{"short list", "0191980102030405060708", onlyVec, nil},
		{"long list", "01969801020304050607080102038101c0a178", eight, nil},
		{"unknown key", "0182a15893010203a3566563980102030405060708", onlyVec, nil},
		{"last of equal keys wins", "0182a3566563990102030405060708ffa3566563980102030405060708", onlyVec, nil},
		{"last is shorter", "0182a3566563980102030405060708a356656391ff", Coordinate{}, ErrDimensions},
		{"map for list", "0181a3566563840102030405060708", onlyVec, nil},
		{"nil fields", "0182a54572726f72c0a3566563980102030405060708", onlyVec, nil},
		{"key that is no string", "018101c0", Coordinate{}, msgpack.ErrType},
		{"text for a number", "0181a54572726f72a131", Coordinate{}, msgpack.ErrType},
		{"text for the vector", "0181a3566563a131", Coordinate{}, msgpack.ErrType},
		{"text inside the vector", "0181a356656391a131", Coordinate{}, msgpack.ErrType},
		{"absurd list", "0181a3566563ddffffffff01", Coordinate{}, msgpack.ErrShort},
		{"absurd map", "0181a3566563dfffffffff01", Coordinate{}, msgpack.ErrShort},
		{"number for the body", "0105", Coordinate{}, msgpack.ErrType},
		{"reserved byte", "01c1", Coordinate{}, msgpack.ErrReserved},
		{"broken unknown value", "0181a158c1", Coordinate{}, msgpack.ErrReserved},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b, err := hex.DecodeString(tt.hex)
			if err != nil {
				t.Fatal(err)
			}
			got, err := DecodePayload(b)
			if !errors.Is(err, tt.err) || got != tt.want {
				t.Errorf("got %+v, %v; want %+v, %v", got, err, tt.want, tt.err)
			}
		})
	}
}

// Each byte of a short payload is changed in all ways. Both decoders must return the same result.
func TestShortPayloadsDecodeLikeOthers(t *testing.T) {
	place := Coordinate{Vec: [Dimensions]float64{0.25, -3, 0, 1e-3}, Error: 0.5, Adjustment: -0.125, Height: HeightMin}
	b := AppendPayload(nil, &place)
	var short Coordinate
	if !decodeShort(b, &short) {
		t.Error("a short payload is not read as one")
	}
	for i := 1; i < len(b); i++ {
		was := b[i]
		for change := range 256 {
			b[i] = byte(change)
			if decodeShort(b, &short) {
				if any, err := decodeAny(b); err != nil || !sameBits(short, any) {
					t.Fatalf("byte %d is %#x: got %+v, want %+v, %v", i, change, short, any, err)
				}
			}
		}
		b[i] = was
	}
}

// FuzzPayload passes payloads to a client. Accepted coordinates must be within the limits, and must
// be accepted again after encoding.
func FuzzPayload(f *testing.F) {
	for _, v := range vectors[payloadVector](f, "ping_payload.json") {
		b, err := hex.DecodeString(v.Hex)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, int64(time.Millisecond))
	}
	f.Fuzz(func(t *testing.T, b []byte, rtt int64) {
		testutil.CheckMemory(t, len(b), func() { _, _ = DecodePayload(b) })
		c := newClient(t, DefaultConfig())
		err := c.HandleAck(1, b, time.Duration(rtt), constantSource{})
		if own := c.Coordinate(); own.Check() != nil || math.IsNaN(own.Error) {
			t.Fatalf("got %+v", own)
		}
		s := c.Stats()
		if s.Updates+s.Refused()+s.PayloadEmpty+s.PayloadVersion+s.PayloadMalformed != 1 || (err == nil) != (s.Updates == 1) {
			t.Fatalf("got error %v and %+v, want one counter", err, s)
		}
		if err != nil {
			return
		}
		got, _ := DecodePayload(b)
		again, err := DecodePayload(longPayload(&got))
		if err != nil || !sameBits(again, got) {
			t.Fatalf("got %+v, %v; want %+v", again, err, got)
		}
	})
}
