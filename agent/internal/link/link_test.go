package link

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/health"
	"serf/agent/internal/keystore"
	"serf/agent/internal/views"
	"serf/agent/journal"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/envelope"
	"serf/transport/memnet"
)

const streamTimeout = 10 * time.Second

var ping = swim.AppendPing(nil, &swim.Ping{Sequence: 1, Node: []byte("n1")})

func addr(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 7946)
}

// pair is two links with the same key, in virtual time. The server at addr(1) returns each request.
// The client at addr(2) knows it as the member n1, but is not a member itself.
type pair struct {
	t              *testing.T
	net            *memnet.Network
	server, client *Link
}

func withPair(t *testing.T, test func(t *testing.T, p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{t: t, net: memnet.New(memnet.Config{})}
		p.server, p.client = p.newLink(1), p.newLink(2)
		go p.server.ReadPackets()
		go p.server.AcceptStreams(func(r *Request) { r.Reply(r.State, r.Message) })
		test(t, p)
	})
}

func (p *pair) endpoint(i int) *memnet.Endpoint {
	e, err := p.net.Listen(addr(i))
	testutil.Require(p.t, err)
	p.t.Cleanup(func() { _ = e.Close() })
	return e
}

func (p *pair) newLink(i int) *Link {
	ring, err := envelope.NewKeyring(nil, make([]byte, 16))
	testutil.Require(p.t, err)
	cfg := Config{
		Transport: p.endpoint(i), Views: new(views.History), Incidents: new(health.Incidents), Log: journal.New(journal.Options{}),
		Envelope: envelope.Config{Cipher: envelope.XChaCha20}, StreamTimeout: streamTimeout, NonMembersMax: 512, ErrClosed: net.ErrClosed,
	}
	cfg.Keys = keystore.Open(keystore.Config{Ring: ring, Log: cfg.Log}, nil)
	cfg.Views.Publish(&membership.View{Members: []*membership.Member{{Name: "n1", Addr: addr(1)}}})
	return New(p.t.Context(), cfg)
}

// exchange sends d from the client to the server.
func (p *pair) exchange(d Dial) error {
	d.To, d.WantReply, d.Deadline = addr(1), true, time.Now().Add(streamTimeout)
	defer synctest.Wait()
	return p.client.Dial(p.t.Context(), d).Err
}

func (p *pair) pushPull() error { return p.exchange(Dial{State: new(swim.State)}) }

// openStreams opens streams from addr(i) to the server. Each sends the first bytes of an encrypted
// frame of the given size.
func (p *pair) openStreams(i, streams int, size uint32, sent int) {
	e, frame := p.endpoint(i), append(binary.BigEndian.AppendUint32([]byte{10}, size), bytes.Repeat([]byte{1}, sent)...)
	for range streams {
		c, err := e.Dial(p.t.Context(), addr(1))
		testutil.Require(p.t, err)
		p.t.Cleanup(func() { _ = c.Close() })
		go func() { _, _ = c.Write(frame) }()
		synctest.Wait()
	}
}

// wantTrouble requires that the server has counted and logged an error.
func (p *pair) wantTrouble(counter, line string) {
	p.t.Helper()
	counted := false
	p.server.EachStreamError(func(name string, n uint64) { counted = counted || (name == counter && n > 0) })
	if n := countLines(p.server.cfg.Log, line); !counted || n == 0 || n > 3 {
		p.t.Errorf("%s was counted: %v; got %d lines with %q, want one in 10 s", counter, counted, n, line)
	}
}

// countLines returns the number of lines that contain text.
func countLines(log *journal.Journal, text string) int {
	return len(slices.DeleteFunc(log.Tail(), func(l journal.Line) bool { return !strings.Contains(l.Text, text) }))
}

func TestConcurrentPushPullsAreBounded(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.server.streams.pushPulls.Store(pushPullsMax)
		if p.pushPull() == nil {
			t.Error("one push/pull too many was answered")
		}
		p.wantTrouble("push_pulls_refused", "[ERR] memberlist: too many pending push/pull requests")
		p.server.streams.pushPulls.Add(-1)
		testutil.Require(t, p.pushPull())
	})
}

func TestBytesOfAllStreamsAreBounded(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.server.streams.received.Store(streamBytesMax)
		if p.pushPull() == nil {
			t.Error("a stream beyond the budget was answered")
		}
		p.wantTrouble("streams_bad", "bytes received on open streams")
		if got := p.server.streams.received.Swap(0); got != streamBytesMax {
			t.Errorf("the budget is off by %d", got-streamBytesMax)
		}
		testutil.Require(t, p.pushPull())
	})
}

func TestStreamMessagesAreBounded(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		header := len(swim.AppendUserStream(nil, nil)) + 4
		for tooMuch := range 2 {
			message := swim.AppendUserStream(nil, make([]byte, messageBytesMax+tooMuch-header))
			if len(message) != messageBytesMax+tooMuch {
				t.Fatalf("a message of %d bytes", len(message))
			}
			_ = p.exchange(Dial{Body: message})
			if got := countLines(p.server.cfg.Log, "is larger than limit"); got != tooMuch {
				t.Errorf("a message of %d bytes: %d lines say that it is too large", len(message), got)
			}
			if s := &p.server.streams; s.nonMemberBytes.Load() != 0 || len(s.nonMemberLarge) != 0 {
				t.Error("the memory of a closed stream is still counted")
			}
		}
		p.wantTrouble("streams_bad", "is larger than limit")
		testutil.Require(t, p.pushPull())
	})
}

func TestStatesAreDecodedOneAtATime(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		for range decodingMax { // use all tokens
			p.server.streams.decoding <- struct{}{}
		}
		start := time.Now()
		time.AfterFunc(2*time.Second, func() { <-p.server.streams.decoding })
		if err := p.pushPull(); err != nil || time.Since(start) < 2*time.Second {
			t.Errorf("got %v after %v, want a response when a token is free", err, time.Since(start))
		}
	})
}

// Each stream announces a large message, but only one may use more than 64 KiB.
func TestMemoryOfNonMemberStreamsIsBounded(t *testing.T) {
	const streams, perStream, frameHeader = 100, 64 << 10, 5
	for _, large := range []int{1 << 20, 100 << 10} {
		withPair(t, func(t *testing.T, p *pair) {
			s := &p.server.streams
			p.openStreams(9, streams, uint32(large+1), large)
			if held, limit := s.received.Load(), int64(large+frameHeader+(streams-1)*perStream); held > limit || held < int64(large) {
				t.Errorf("%d streams of a non-member use %d bytes, want %d to %d", streams, held, large, limit)
			}
			testutil.Require(t, p.pushPull()) // the state of a new member is short
			<-time.After(time.Second + 3*streamTimeout)
			if got := p.server.cfg.Transport.Stats().StreamsOpen; got > 1 {
				t.Errorf("%d streams are still open", got)
			}
			p.wantTrouble("streams_of_guests_refused", "closed stream: receive limit for non-members exceeded")
			<-time.After(time.Minute)
			if s.received.Load() != 0 || s.nonMemberBytes.Load() != 0 {
				t.Error("the memory of closed streams is still counted")
			}
		})
	}
}

func TestNonMembersLeaveHalfOfBudgetToMembers(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		for i := range 4 {
			p.openStreams(20+i, 100, nonMemberFrameBytesMax, nonMemberFrameBytesMax-1)
		}
		if held := p.server.streams.received.Load(); held > nonMemberBytesMax+100*readBytes {
			t.Errorf("non-members use %d bytes, want %d at most", held, nonMemberBytesMax)
		}
		p.openStreams(30, 1, nonMemberBytesMax+1, 100)
		p.wantTrouble("streams_of_guests_refused", "closed stream: receive limit for non-members exceeded")
		<-time.After(2 * streamTimeout)
		testutil.Require(t, p.pushPull())
	})
}

func TestUnsupportedCipherIsLoggedWithPeer(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		const line = "memberlist: n1 10.0.0.1:7946 does not support cipher xchacha20-poly1305"
		p.client.checkCipher(addr(1), swim.AppendErrorMessage(nil, "no time for a push/pull"))
		if n := countLines(p.client.cfg.Log, line); n != 0 {
			t.Errorf("another error: got %d lines with %q, want none", n, line)
		}
		for range 3 {
			p.client.checkCipher(addr(1), swim.AppendErrorMessage(nil, "Unsupported encryption version 64"))
		}
		if n := countLines(p.client.cfg.Log, line); n != 1 {
			t.Errorf("got %d lines with %q, want 1", n, line)
		}
	})
}
