package rpc

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim/msgpack"
)

// seedBytesMax is the maximum length of a seed. Longer values contain repetitions, and take much
// time.
const seedBytesMax = 1 << 10

// sessions calls f with each recorded session.
func sessions(t testing.TB, f func(s session)) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join("testdata", "vectors", "*.json"))
	if err != nil || len(names) == 0 {
		t.Fatal("no vectors", err)
	}
	for _, name := range names {
		f(loadSession(t, strings.TrimSuffix(filepath.Base(name), ".json")))
	}
}

// seedValues adds the values of the recorded sessions. Of values with the same beginning, it adds
// only the first.
func seedValues(f *testing.F) {
	f.Helper()
	seen := make(map[string]bool)
	sessions(f, func(s session) {
		for _, m := range s.Messages {
			b := m.bytes(f)
			if start := string(b[:min(len(b), 24)]); !seen[start] && len(b) <= seedBytesMax {
				seen[start] = true
				f.Add(b)
			}
		}
	})
	for _, s := range []string{"dd7fffffff", "df7fffffff", "dbffffffff", "c9ffffffff00", "81a74d656d62657273dd00010000"} {
		b, _ := hex.DecodeString(s)
		f.Add(b)
	}
}

// seedLists adds lists that use the most memory for their length.
func seedLists(f *testing.F) {
	f.Helper()
	for _, s := range []string{"\x81\xa7Members\xdc\x10\x00\x80", "\x81\xa8Existing\xdc\x10\x00\xa0", "\x81\xabFilterNodes\xdc\x10\x00\xa0"} {
		f.Add(append([]byte(s), bytes.Repeat([]byte(s[len(s)-1:]), 4095)...))
	}
	// The same key, many times.
	f.Add(append([]byte("\x81\xa4Tags\xde\x08\x00"), bytes.Repeat([]byte{0xa0}, 4096)...))
	for head, value := range map[string]byte{"\x81\xa4Tags\xde\x08\x00": 0xa0, "\xde\x08\x00": 0x80, "\x81\xa4Keys\xde\x08\x00": 1} {
		b := []byte(head)
		for i := range 2048 {
			b = append(b, 0xa2, byte(i), byte(i>>8), value)
		}
		f.Add(b)
	}
}

// seedDirections adds the beginning of one direction of each recorded session.
func seedDirections(f *testing.F, dir string) {
	f.Helper()
	sessions(f, func(s session) {
		var stream []byte
		for _, m := range s.Messages {
			if b := m.bytes(f); m.Dir == dir && len(stream)+len(b) <= seedBytesMax {
				stream = append(stream, b...)
			}
		}
		f.Add(stream)
	})
}

// FuzzReadValue compares readValue, which reads a stream, with the Reader for complete inputs.
func FuzzReadValue(f *testing.F) {
	seedValues(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		const bytesMax = 1 << 12
		var got []byte
		var err error
		testutil.CheckMemory(t, len(b), func() { got, err = readValue(bufio.NewReader(bytes.NewReader(b)), nil, bytesMax) })
		if len(got) > bytesMax+9 || cap(got) > 4*bytesMax {
			t.Fatalf("%d bytes in a buffer of %d", len(got), cap(got))
		}
		r := msgpack.NewReader(b)
		skipped := r.Skip()
		switch {
		case err == nil && (skipped != nil && !errors.Is(skipped, msgpack.ErrDepth)):
			t.Fatalf("read %x, but the Reader returns %v", got, skipped)
		case err == nil && skipped == nil && !bytes.Equal(got, b[:r.Offset()]):
			t.Fatalf("read %x, the reader took %x", got, b[:r.Offset()])
		case skipped == nil && r.Offset() <= bytesMax && err != nil:
			t.Fatalf("got %v for a good value", err)
		}
	})
}

// FuzzDecode passes the same bytes to every decoder. The memory must be proportional to the input,
// and accepted messages must be accepted again after encoding.
func FuzzDecode(f *testing.F) {
	seedValues(f)
	seedLists(f)
	samples := messages()
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, m := range samples {
			checkRoundTrip(t, b, m.decode)
		}
		_, _ = decodeBounded(t, b, decode[recentReply])
		if reply, err := decodeBounded(t, b, decode[membersReply]); err == nil && len(reply.Members) > len(b) {
			t.Fatalf("%d members from %d bytes", len(reply.Members), len(b))
		}
		if e, err := decodeBounded(t, b, decode[Event]); err == nil && len(e.Members) > len(b) {
			t.Fatalf("%d members from %d bytes", len(e.Members), len(b))
		}
	})
}

// decodeBounded decodes b and checks the memory limit.
func decodeBounded[T any](t *testing.T, b []byte, decode func([]byte) (T, error)) (v T, err error) {
	t.Helper()
	testutil.CheckMemory(t, len(b), func() { v, err = decode(b) })
	return v, err
}

// checkRoundTrip decodes b. An accepted message must be the same after encoding and decoding it
// again.
func checkRoundTrip(t *testing.T, b []byte, decode func([]byte) (any, error)) {
	t.Helper()
	want, err := decodeBounded(t, b, decode)
	if err != nil {
		return
	}
	if got, err := decode(encode(want)); err != nil || !bytes.Equal(encode(got), encode(want)) {
		t.Fatalf("%T again: got %+v, %v, want %+v", want, got, err, want)
	}
}

// FuzzFilter compiles arbitrary filters. The memory must be limited by the cost of the expressions:
// 512 bytes per instruction, since each expression is compiled twice.
func FuzzFilter(f *testing.F) {
	for _, expr := range []string{"", "web.*", "a)|(b", strings.Repeat("x{1000}", 200), strings.Repeat(`\pL`, 400), "(?i)[" + strings.Repeat("B-\U0001e942", 100) + "]"} {
		f.Add(expr, "alive|left", "role", expr)
	}
	f.Add("", "", "role", "")
	f.Fuzz(func(t *testing.T, name, status, key, value string) {
		q := filterRequest{Name: name, Status: status, Tags: map[string]string{key: value, key + "2": value}}
		size := len(name) + len(status) + 2*len(value)
		testutil.CheckMemoryLimit(t, size, 512*filterCostMax+64*size, func() {
			if f, err := newFilter(q); err == nil && name == "" && status == "" && value == "" && !f.match(&eventbus.Member{}) {
				t.Error("an empty tag does not match a member without tags")
			}
		})
	})
}

// FuzzServer sends arbitrary bytes to a server. It must reply or close the connection, and its
// replies must be complete. The memory of requests is tested by the other targets.
func FuzzServer(f *testing.F) {
	seedDirections(f, "c2s")
	backend := &fakeBackend{members: manyMembers(2), stats: map[string]map[string]string{"agent": {"name": "a"}}}
	f.Fuzz(func(t *testing.T, b []byte) {
		ours, theirs := net.Pipe()
		c := newConn(NewServer(backend, ServerConfig{}), theirs, 1)
		served := make(chan struct{})
		go func() {
			c.serve()
			close(served)
		}()
		go func() {
			_, _ = ours.Write(b)
			_ = ours.Close()
		}()
		in := bufio.NewReader(ours)
		for {
			if _, err := readValue(in, nil, 1<<20); err != nil {
				if errors.Is(err, msgpack.ErrReserved) || errors.Is(err, ErrTooLarge) {
					t.Errorf("reply: %v", err)
				}
				break
			}
		}
		_ = ours.Close()
		<-served
		c.server.cancel()
	})
}
