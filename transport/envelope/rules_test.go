package envelope

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"serf/sim/testutil"
)

const pingMessage = "\x00\x80"

func sealStream(t *testing.T, cfg Config, ring *Keyring, message string) []byte {
	t.Helper()
	b, err := NewSealer(cfg, new(NonceCounter)).SealStream(nil, ring, []byte(message), true)
	testutil.Want(t, "error", err, nil)
	return b
}

func TestContradictorySettingsAreRejected(t *testing.T) {
	for want, cfg := range map[string]Config{
		"label mode 3": {LabelMode: 3}, "SkipInboundLabelCheck": {LabelMode: LabelSend, SkipInboundLabelCheck: true},
		"cipher(2)": {Cipher: 2}, "Version0": {Cipher: XChaCha20, Version0: true},
	} {
		testutil.Want(t, want, strings.Contains(fmt.Sprint(cfg.Validate()), want), true)
	}
}

func TestLabelCanChangeWhileRunning(t *testing.T) {
	ring := mustRing(t, key16)
	s, o := NewSealer(Config{Label: "a", LabelMode: LabelAccept}, new(NonceCounter)), NewOpener(Config{Label: "a"})
	s.SetLabel("b")
	packet, _ := s.SealPacket(nil, ring, []byte(pingMessage), []uint16{2}, false)
	_, err := o.OpenPacket(ring, packet)
	testutil.Want(t, "with the old label", fmt.Sprint(err), `envelope: label: label mismatch: got "b", want "a"`)
	o.SetLabel("b", LabelSend)
	m, err := o.OpenPacket(ring, packet)
	testutil.Want(t, "with the new label", fmt.Sprint(m.Label(), err), "b<nil>")
	m, err = o.OpenPacket(ring, sealOne(t, Config{}, ring, pingMessage))
	testutil.Want(t, "without a label", fmt.Sprint(m.Label(), err), "<nil>")
	cfg := Config{Label: "b"}
	testutil.Want(t, "accepted labels", fmt.Sprint(cfg.AcceptsLabel("b"), cfg.AcceptsLabel(""), cfg.AcceptsLabel("a")), "true false false")
	scanner := NewScanner(cfg, nil, true)
	scanner.Feed(sealStream(t, Config{Label: "a"}, nil, pingMessage))
	testutil.Want(t, "rejected label of a stream", scanner.Label(), "a")
}

func TestPlaintextStreamsNeedTheirSettings(t *testing.T) {
	ring := mustRing(t, key16)
	plain := sealStream(t, Config{SendPlaintext: true}, ring, pingMessage)
	m, err := scanned(NewScanner(Config{AcceptPlaintext: true}, ring, true), plain, 1)
	testutil.Want(t, "accepted", fmt.Sprint(string(plain) == pingMessage, bytes.Equal(m, plain), err), "true true <nil>")
	for stream, otherProtocol := range map[string]bool{pingMessage: false, "GET /": true} {
		_, err := scanned(NewScanner(Config{}, ring, true), []byte(stream), 9)
		testutil.Want(t, stream, fmt.Sprint(errors.Is(err, ErrNotEncrypted), errors.Is(err, ErrType)), fmt.Sprint(true, otherProtocol))
	}
}

func TestScannerReportsTheSizeOfAFrameAndKeepsItsResult(t *testing.T) {
	ring := mustRing(t, key16)
	for _, ring := range []*Keyring{ring, nil} {
		stream, s := sealStream(t, Config{}, ring, pingMessage), NewScanner(Config{}, ring, true)
		for i := range stream {
			s.Feed(stream[i : i+1])
			want := 0
			if ring != nil && i+1 >= frameHeaderBytes {
				want = len(stream)
			}
			testutil.Want(t, fmt.Sprint("declared size after byte ", i), s.DeclaredSize(), want)
		}
		for range 2 {
			m, err := s.Message()
			testutil.Want(t, "message", fmt.Sprint(string(m), err, s.DeclaredSize(), s.Size()), pingMessage+"<nil> 0 0")
		}
	}
	s := NewScanner(Config{}, nil, true)
	s.Feed([]byte{typeAck})
	testutil.Want(t, "first error and memory", fmt.Sprint(errors.Is(s.End(), ErrType), s.Size()), "true 0")
	_, err := scanned(NewScanner(Config{}, ring, true), sealStream(t, Config{}, ring, "\x02\x80"), 99)
	testutil.Want(t, "encrypted reply as a request", errors.Is(err, ErrType), true)
}

func TestBufferOfAStreamFollowsItsData(t *testing.T) {
	ring := mustRing(t, key16)
	stream := sealStream(t, Config{}, ring, pingMessage+strings.Repeat("x", 1<<20))
	for _, trusting := range []bool{false, true} {
		s, sizes := NewScanner(Config{}, ring, true), map[int]bool{}
		if trusting {
			s.TrustLength()
		}
		for at := 0; at < len(stream); at += 4096 {
			s.Feed(stream[at:min(at+4096, len(stream))])
			sizes[s.Size()] = true
			if limit := min(2*at, at*5/4+doublingBytes/2, len(stream)) + 8192; !trusting && s.Size() > limit {
				t.Fatalf("buffer of %d bytes for %d", s.Size(), at)
			}
		}
		testutil.Want(t, "final size", s.Size(), len(stream))
		testutil.Want(t, "few buffers", len(sizes) <= map[bool]int{false: 12, true: 2}[trusting], true)
	}
}

func TestPacketsOfAnySenderOpenWithAnyKey(t *testing.T) {
	ring, o := mustRing(t, key16, key24, key32), NewOpener(Config{})
	for _, from := range []netip.AddrPort{{}, netip.MustParseAddrPort("10.0.0.1:1")} {
		for _, key := range [][]byte{key32, key16, key24, key32} {
			_, err := o.OpenPacketFrom(ring, from, sealOne(t, Config{}, mustRing(t, key), pingMessage))
			testutil.Want(t, "error", err, nil)
		}
		_, err := o.OpenPacketFrom(mustRing(t, key16, key24), from, sealOne(t, Config{}, ring, pingMessage))
		testutil.Want(t, "error after a key was removed", err, nil)
	}
}

func TestCompressedPartInACompressedPacketIsRejected(t *testing.T) {
	cfg := Config{Compression: true}
	part := sealOne(t, cfg, nil, "\x08"+strings.Repeat("x", 500))
	body := append(bytes.Clone(part), "\x08"+strings.Repeat("y", 500)...)
	packet, _ := NewSealer(cfg, nil).SealPacket(nil, nil, body, []uint16{uint16(len(part)), 501}, false)
	r := openAll(cfg, nil, packet)
	testutil.Want(t, "messages and rejected parts", fmt.Sprint(len(r.messages), r.rejected), "1 1")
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
	for limit, want := range map[int]string{len(text): "60000 <nil>", len(text) - 1: "0 larger than limit"} {
		testutil.Want(t, "measured", fmt.Sprint(new(inflater).measure(packed[:n], limit)), want)
	}
}

func TestStepsOfNoncesDependOnTheSeed(t *testing.T) {
	steps := func(seed byte) (list [4]uint64) {
		c, nonce, last := NewNonceCounter([NonceSeedBytes]byte{seed}), make([]byte, NonceBytes), uint64(0)
		for i := range 1 + len(list) {
			c.NextNonce(nonce)
			next := binary.BigEndian.Uint64(nonce[NonceBytes-8:])
			list[max(0, i-1)], last = next-last, next
		}
		return list
	}
	testutil.Want(t, "equal steps", steps(1) == steps(2), false)
}

func TestDataAfterTheMessageUsesNoMemory(t *testing.T) {
	s := NewScanner(Config{}, nil, true)
	s.Feed([]byte(pingMessage))
	done, err := s.Feed(make([]byte, 1000))
	testutil.Want(t, "result", fmt.Sprint(done, err, s.Size() < 1000), "true <nil> true")
	s = NewScanner(Config{}, nil, false)
	s.Feed([]byte{typeEncrypt})
	_, replies := s.ReplyError()
	testutil.Want(t, "initiator replies with an error", replies, false)
}

func TestMemoryOfDecompressionFollowsTheResult(t *testing.T) {
	packed := referenceDeflate(make([]byte, 100))
	out, err := new(inflater).inflate(nil, packed, 1<<20)
	testutil.Want(t, "length, error and small buffer", fmt.Sprint(len(out), err, cap(out) < 1<<16), "100 <nil> true")
}

func TestEmptyTextHasNoValidPadding(t *testing.T) {
	_, err := cutPadding(nil)
	testutil.Want(t, "error", err, ErrPadding)
}
