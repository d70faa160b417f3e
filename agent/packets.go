package agent

import (
	"errors"
	"net/netip"
	"sync"
	"time"

	"serf/agent/internal/logtext"
	"serf/agent/journal"
	"serf/transport"
	"serf/transport/envelope"
)

const (
	// inboxMessagesMax is the maximum number of messages that wait for the event loop. Later
	// packets wait in the socket buffer.
	inboxMessagesMax = 4096
	// inboxBytesMax is the maximum length of these messages.
	inboxBytesMax = 2 << 20
	// inboxKeepBytes is the capacity that an emptied buffer keeps. Memory for a burst is released.
	inboxKeepBytes = 128 << 10
)

// readPackets reads, decrypts and decompresses packets until the transport is closed, and puts
// their messages into the inbox.
func (a *Agent) readPackets() {
	opener := envelope.NewOpener(a.envelope)
	batch := transport.NewBatch(0)
	for {
		if err := a.transport.ReadBatch(batch); err != nil {
			return
		}
		for i := range batch.Packets {
			a.openPacket(opener, &batch.Packets[i])
		}
		notify(a.inbox.ready)
	}
}

// openPacket puts the messages of p into the inbox.
func (a *Agent) openPacket(opener *envelope.Opener, p *transport.Packet) {
	wire := a.labels.current.Load()
	opener.SetLabel(wire.Label, wire.LabelMode)
	messages, err := opener.OpenPacketFrom(a.Keyring(), p.From, p.Data)
	if err != nil {
		a.onBadPacket(p.From, err)
		return
	}
	if messages.Label() != wire.Label && wire.LabelMode == envelope.LabelSend {
		a.log.PrintfLimited("unlabeled", journal.Info, "memberlist", "accepted packet without cluster label from=%v", p.From)
	}
	for {
		m, ok := messages.Next()
		if !ok {
			break
		}
		if a.diagnostics.consume(p.From, p.At, m) {
			continue
		}
		if !a.inbox.putWait(a.stopping, p.From, p.At, m) {
			return
		}
	}
	if n := messages.Truncated(); n > 0 {
		a.stats.errors.packetsMalformed.Add(1)
		a.log.PrintfLimitedFor(p.From.Addr().String(), "truncated", journal.Warn, "memberlist",
			"Compound request had %d truncated messages from=%v", n, p.From)
	}
	if n := messages.Rejected(); n > 0 {
		a.stats.errors.packetsMalformed.Add(1)
		a.log.PrintfLimitedFor(p.From.Addr().String(), "rejected", journal.Warn, "memberlist",
			"Compound request had %d malformed messages (%v) from=%v", n, messages.Err(), p.From)
	}
}

// onBadPacket counts and logs a packet that could not be decoded. Replays are not logged, because
// networks duplicate packets too.
func (a *Agent) onBadPacket(from netip.AddrPort, err error) {
	if errors.Is(err, envelope.ErrReplay) {
		a.stats.errors.packetsReplayed.Add(1)
		return
	}
	if errors.Is(err, envelope.ErrNoKey) {
		a.stats.errors.packetsWrongKey.Add(1)
		a.incidents.NoteWrongKey(from)
		a.log.PrintfLimitedFor(from.Addr().String(), "packet key", journal.Err, "memberlist",
			"Decrypt packet failed: %v from=%v (key mismatch?)", logtext.Reason(err), from)
		return
	}
	a.stats.errors.packetsMalformed.Add(1)
	if errors.Is(err, envelope.ErrLabel) {
		a.log.PrintfLimitedFor(from.Addr().String(), "packet label", journal.Warn, "memberlist",
			"dropped packet: %v from=%v%s", logtext.Reason(err), from, labelHint)
		return
	}
	a.log.PrintfLimitedFor(from.Addr().String(), "packet", journal.Warn, "memberlist",
		"dropped packet: %v from=%v", err, from)
}

// onBadMessage counts and logs a message that the state machine rejected.
func (a *Agent) onBadMessage(from netip.AddrPort, err error) {
	a.stats.errors.messagesRejected.Add(1)
	a.log.PrintfLimitedFor(from.Addr().String(), "message", journal.Warn, "memberlist",
		"dropped message: %v from=%v", err, from)
}

// inboundMessage is one message of a packet.
type inboundMessage struct {
	from netip.AddrPort
	at   time.Time
	end  int // in messageBatch.body; the message starts at the end of the previous one
}

// messageBatch is a list of messages with their bytes.
type messageBatch struct {
	messages []inboundMessage
	body     []byte
}

// inbox is a bounded, double-buffered queue of decrypted messages between the packet reader and the
// event loop. When it is full the reader blocks, so that bursts queue up in the socket buffer
// instead of being dropped here.
type inbox struct {
	ready chan struct{} // holds a token if there are messages
	room  chan struct{} // holds a token after the event loop has taken messages

	mu      sync.Mutex
	filling messageBatch
}

func newInbox() *inbox {
	return &inbox{ready: make(chan struct{}, 1), room: make(chan struct{}, 1)}
}

// putWait waits for room and adds a copy of message. It returns false if stopping is closed first.
func (in *inbox) putWait(stopping <-chan struct{}, from netip.AddrPort, at time.Time, message []byte) bool {
	for !in.put(from, at, message) {
		notify(in.ready)
		select {
		case <-in.room:
		case <-stopping:
			return false
		}
	}
	return true
}

// put adds a copy of message. It returns false if there is no room. An empty inbox has room for any
// message.
func (in *inbox) put(from netip.AddrPort, at time.Time, message []byte) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	b := &in.filling
	if len(b.messages) >= inboxMessagesMax || len(b.messages) > 0 && len(b.body)+len(message) > inboxBytesMax {
		return false
	}
	b.body = append(b.body, message...)
	b.messages = append(b.messages, inboundMessage{from: from, at: at, end: len(b.body)})
	return true
}

// swap returns all messages. The inbox then reuses the memory of used.
func (in *inbox) swap(used messageBatch) messageBatch {
	if cap(used.body) > inboxKeepBytes {
		used = messageBatch{}
	}
	used.messages, used.body = used.messages[:0], used.body[:0]
	in.mu.Lock()
	defer in.mu.Unlock()
	full := in.filling
	in.filling = used
	notify(in.room)
	return full
}

// notify puts a token into c unless it holds one. c has a buffer of one.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
