package envelope

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// The table has all encodings that HashiCorp Serf accepts, and some that it rejects.
func TestCompressMessageEncodings(t *testing.T) {
	packed := string(referenceDeflate([]byte("\x08hi")))
	raw := string([]byte{0xa0 | byte(len(packed))}) + packed
	array := "\xdc\x00" + string([]byte{byte(len(packed))})
	for i := range len(packed) {
		if packed[i] >= 0x80 {
			array += "\xcc"
		}
		array += packed[i : i+1]
	}
	for name, c := range map[string]struct {
		body string
		want error
	}{
		"as sent":            {"\x82\xa4Algo\x00\xa3Buf" + raw, nil},
		"other order":        {"\x82\xa3Buf" + raw + "\xa4Algo\x00", nil},
		"without algorithm":  {"\x81\xa3Buf" + raw, nil},
		"nil algorithm":      {"\x82\xa4Algo\xc0\xa3Buf" + raw, nil},
		"unknown key":        {"\x83\xa1x\x92\x01\x80\xa4Algo\x00\xa3Buf" + raw, nil},
		"last one counts":    {"\x83\xa3Buf\xa1x\xa4Algo\x00\xa3Buf" + raw, nil},
		"keys in bin":        {"\x82\xc4\x04Algo\x00\xd9\x03Buf" + raw, nil},
		"data in bin":        {"\x82\xa4Algo\x00\xa3Buf\xc4" + string([]byte{byte(len(packed))}) + packed, nil},
		"data as an array":   {"\x82\xa4Algo\x00\xa3Buf" + array, nil},
		"map16":              {"\xde\x00\x02\xa4Algo\x00\xa3Buf" + raw, nil},
		"body is an array":   {"\x92\x00" + raw, nil},
		"array with more":    {"\x93\x00" + raw + "\x81\x01\x02", nil},
		"trailing bytes":     {"\x82\xa4Algo\x00\xa3Buf" + raw + "behind", nil},
		"body is nil":        {"\xc0", ErrTruncated},
		"body is missing":    {"", ErrTruncated},
		"body is a number":   {"\x05", ErrMalformed},
		"key is a number":    {"\x81\x05\x05", ErrMalformed},
		"algorithm a string": {"\x82\xa4Algo\xa1x\xa3Buf" + raw, ErrMalformed},
		"algorithm 256":      {"\x82\xa4Algo\xcd\x01\x00\xa3Buf" + raw, ErrMalformed},
		"algorithm 1":        {"\x82\xa4Algo\x01\xa3Buf" + raw, ErrAlgorithm},
		"data is a number":   {"\x82\xa4Algo\x00\xa3Buf\x05", ErrMalformed},
		"data of 4 GiB":      {"\x82\xa4Algo\x00\xa3Buf\xdb\xff\xff\xff\xff", ErrTruncated},
	} {
		got, _, err := new(inflater).decompress(nil, append([]byte{typeCompress}, c.body...), 100)
		if !errors.Is(err, c.want) || (c.want == nil && !bytes.Equal(got, []byte("\x08hi"))) {
			t.Errorf("%s: got %q and error %v, want error %v", name, got, err, c.want)
		}
	}
}

func TestErrorsNameTheWrapper(t *testing.T) {
	cfg := Config{Label: "blue"}
	for want, packet := range map[string]string{
		"envelope: packet: message is empty":                        "",
		`envelope: label: label mismatch: got none, want "blue"`:    "\x08hi",
		"envelope: checksum: checksum mismatch":                     "\xf4\x04blue\x0c1234hi",
		"envelope: compress: cannot decompress unknown algorithm 7": "\xf4\x04blue\x09\x81\xa4Algo\x07",
		"envelope: compress: malformed body: wrong type":            "\xf4\x04blue\x09\x01",
		"envelope: compound: input too short":                       "\xf4\x04blue\x07\x02",
		"envelope: packet: unexpected message type":                 "\xf4\x04blue\x0ahi",
	} {
		if _, err := NewOpener(cfg).OpenPacket(nil, []byte(packet)); err == nil || err.Error() != want {
			t.Errorf("got error %q, want %q", err, want)
		}
	}
}

func TestCompressedPartInACompressedPacketIsRejected(t *testing.T) {
	cfg := Config{Compression: true}
	part := sealOne(t, cfg, nil, "\x08"+strings.Repeat("x", 500))
	body := append(bytes.Clone(part), "\x08"+strings.Repeat("y", 500)...)
	packet, _ := NewSealer(cfg, nil).SealPacket(nil, nil, body, []uint16{uint16(len(part)), 501}, false)
	r := openAll(cfg, nil, packet)
	testutil.Want(t, "messages", len(r.messages), 1)
	testutil.Want(t, "rejected parts", r.rejected, 1)
}

func TestLimitOfDecompressionAppliesToEachPacket(t *testing.T) {
	cfg := Config{Compression: true, PacketInflatedBytesMax: 1000}
	o, packet := NewOpener(cfg), sealOne(t, cfg, nil, "\x08"+strings.Repeat("x", 900))
	for range 10 {
		_, err := o.OpenPacket(nil, packet)
		testutil.Want(t, "error", err, nil)
	}
}

func TestMeasuredLengthIsTheDecompressedOne(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	text := make([]byte, 60000) // fills the table several times
	for i := range text {
		text[i] = byte(rng.IntN(8))
	}
	packed := make([]byte, len(text))
	n, _ := new(deflater).deflate(packed, text)
	size, err := new(inflater).measure(packed[:n], len(text))
	testutil.Want(t, "size at the limit", size, len(text))
	testutil.Want(t, "error at the limit", err, nil)
	size, err = new(inflater).measure(packed[:n], len(text)-1)
	testutil.Want(t, "size beyond the limit", size, 0)
	testutil.Want(t, "error beyond the limit", err, ErrTooLarge)
}

func TestMemoryOfDecompressionFollowsTheResult(t *testing.T) {
	packed := referenceDeflate(make([]byte, 100))
	out, err := new(inflater).inflate(nil, packed, 1<<20)
	testutil.Want(t, "length", len(out), 100)
	testutil.Want(t, "error", err, nil)
	testutil.Want(t, "small buffer", cap(out) < 1<<16, true)
}
