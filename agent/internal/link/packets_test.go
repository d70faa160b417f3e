package link

import (
	"bytes"
	"io"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
	"serf/swim"
	"serf/transport"
)

func TestInboxKeepsOrderAndBounds(t *testing.T) {
	in := newInbox()
	from := netip.MustParseAddrPort("10.0.0.1:7946")
	put := 0
	for count := testutil.LoopLimit(t, 100_000); in.put(Message{From: from, At: time.Unix(int64(put), 0), Body: []byte{byte(put), byte(put >> 8)}}); count() {
		put++
	}
	if put != inboxMessagesMax {
		t.Errorf("%d messages fit, want %d", put, inboxMessagesMax)
	}
	notify(in.ready)
	notify(in.ready) // does not wait
	<-in.ready
	m := in.swap(messageBatch{})
	start := 0
	for i, l := range m.messages {
		b := m.body[start:l.end]
		start = l.end
		if int(b[0])|int(b[1])<<8 != i || l.At.Unix() != int64(i) || l.From != from {
			t.Fatalf("message %d is %v from %v at %v", i, b, l.From, l.At)
		}
	}
	if len(m.messages) != put || start != len(m.body) {
		t.Errorf("%d messages and %d bytes, want %d and %d", len(m.messages), start, put, len(m.body))
	}
	if !in.put(Message{From: from, Body: []byte{1}}) {
		t.Error("an emptied inbox rejects a message")
	}
}

func TestInboxBoundsBytesAndReleasesMemory(t *testing.T) {
	in := newInbox()
	large := make([]byte, 60<<10)
	n := 0
	for count := testutil.LoopLimit(t, 100_000); in.put(Message{Body: large}); count() {
		n++
	}
	if n*len(large) > inboxBytesMax || (n+1)*len(large) <= inboxBytesMax {
		t.Errorf("%d messages of %d bytes fit into %d", n, len(large), inboxBytesMax)
	}
	burst := in.swap(messageBatch{})
	if !in.put(Message{Body: make([]byte, inboxBytesMax+1)}) {
		t.Error("an empty inbox rejects a large message")
	}
	in.swap(burst)
	if got := cap(in.filling.body); got > inboxKeepBytes {
		t.Errorf("%d bytes are kept after a burst, want at most %d", got, inboxKeepBytes)
	}
}

func TestInboxReusesItsBuffers(t *testing.T) {
	in := newInbox()
	message := make([]byte, 100)
	var m messageBatch
	round := func() {
		for range 10 {
			in.put(Message{Body: message})
		}
		m = in.swap(m)
	}
	round()
	round()
	if got := testing.AllocsPerRun(100, round); got != 0 {
		t.Errorf("%v allocations per round, want 0", got)
	}
}

// The packet reader waits for free space in the inbox, and must stop nevertheless.
func TestReaderStopsWithAFullInbox(t *testing.T) {
	in := newInbox()
	for count := testutil.LoopLimit(t, 100_000); in.put(Message{From: addr(9), Body: []byte{77}}); count() {
	}
	stopping := make(chan struct{})
	close(stopping)
	if in.putWait(stopping, Message{From: addr(9), Body: []byte{77}}) {
		t.Error("there was room in a full inbox")
	}
}

// The messages that do not fit into the inbox wait in the socket buffer, and none is lost.
func TestFullInboxBlocksReader(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		for count := testutil.LoopLimit(t, 100_000); p.server.inbox.put(Message{From: addr(9), At: time.Now(), Body: []byte{77}}); count() {
		}
		testutil.Require(t, p.client.Send(addr(1), ping))
		synctest.Wait()
		var last Message
		for range 2 {
			<-p.server.Received()
			for last = range p.server.Messages {
			}
			synctest.Wait()
		}
		if !bytes.Equal(last.Body, ping) || last.From != addr(2) {
			t.Errorf("got %v, want the message that found the inbox full", last)
		}
	})
}

// writeMeter records the number of packets in each write, and fails to send the first one.
type writeMeter struct {
	transport.Transport
	writes []int
}

func (m *writeMeter) WriteBatch(out []transport.Outgoing) (int, error) {
	m.writes, out[0].Err = append(m.writes, len(out)), io.ErrShortWrite
	return 1, out[0].Err
}

func TestWritesAreBoundedAndUnsentProbesReported(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		meter, cfg := new(writeMeter), p.client.cfg
		cfg.Transport = meter
		o := New(t.Context(), cfg).NewOutbox()
		for i := range 2*outgoingMax + 1 {
			e := swim.Effect{To: addr(1), Probe: uint32(i)}
			e.Batch.Body, e.Batch.Sizes = ping, []uint16{uint16(len(ping))}
			o.Add(&e)
		}
		if got := o.Flush(); !slices.Equal(got, []uint32{outgoingMax, 2 * outgoingMax}) || o.Flush() != nil {
			t.Errorf("got the unsent probes %v", got)
		}
		if !slices.Equal(meter.writes, []int{outgoingMax, outgoingMax, 1}) {
			t.Errorf("got writes of %v packets", meter.writes)
		}
	})
}
