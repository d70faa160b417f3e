// Package effect has the outputs of a node: packets, streams and events.
//
// Its state is the effects of the last input, whose memory is reused. It does not know why an
// effect is emitted, and it carries none out.
package effect

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"serf/broadcast"
	"serf/swim/internal/table"
	"serf/swim/internal/wire"
)

// Exchange identifies a stream with one request and at most one reply. The node assigns even
// numbers to the exchanges that it starts. The driver assigns odd ones to accepted streams; see
// Accepted.
type Exchange uint64

// Accepted returns the exchange number of the i-th accepted stream.
func Accepted(i uint64) Exchange { return Exchange(i<<1 | 1) }

// IsAccepted reports whether another member has opened the stream.
func (x Exchange) IsAccepted() bool { return x&1 == 1 }

// Kind is the action that an Effect requests. It determines which fields are set.
type Kind uint8

const (
	// Packet sends Batch to To in one packet. Checksum and Probe are set.
	Packet Kind = iota + 1
	// Dial opens a stream to To and writes the request: State, or Body if State is nil. If
	// WantReply is set, it then reads the reply. The exchange ends with HandleReply, HandleState or
	// HandleFailure. Without WantReply, HandleReply is called with no bytes.
	Dial
	// Reply writes State, or Body if State is nil, to the accepted stream Exchange and closes
	// it.
	Reply
	// Close closes the accepted stream Exchange without a reply, or cancels the dialled one.
	// No input follows.
	Close
	// Deliver delivers Event to the application.
	Deliver
)

// Effect is an action for the driver or the application. Its Batch, Body and Event are valid until
// the next input. Its State is immutable and remains valid.
type Effect struct {
	Kind      Kind
	Checksum  bool   // Packet: the receiver supports checksums
	WantReply bool   // Dial
	Probe     uint32 // Packet: argument for HandleUnsent if sending fails; 0: no call is needed
	Exchange  Exchange
	To        netip.AddrPort
	Batch     broadcast.Batch
	Body      []byte
	State     *wire.State
	Deadline  time.Time // Dial: for the whole exchange
	Event     *Event    // Event
}

// EventKind is the type of an Event. It determines which fields are set.
type EventKind uint8

const (
	// EventJoin reports that Info is alive: a new member, or one that was dead or left. The first
	// event of a node is that of the local member.
	EventJoin EventKind = iota + 1
	// EventLeave reports that Info is dead, or left if Left is set. It is also sent for the local
	// member.
	EventLeave
	// EventUpdate reports that the metadata or address of an alive member has changed to Info.
	EventUpdate
	// EventConflict reports that Other has the same name as Info, but another address.
	EventConflict
	// EventUser delivers the user message Payload from From. If it arrived over a stream, that is
	// Exchange, and a Close of that stream follows. The sender of a SendUserRequest waits for a
	// reply, which the node does not make. Before the driver closes the stream, it must write the
	// result of AppendUserReply or AppendErrorMessage to it. Otherwise the request fails.
	EventUser
	// EventPingAcked reports that Info acked a direct ping after RTT with Payload.
	EventPingAcked
	// EventExchange reports the end of Exchange, which was started by Join, Rejoin,
	// SendUserStream, SendUserRequest or TestPath. Err is nil on success.
	EventExchange
	// EventLeft reports that the leave of the local member has been broadcast, or that there are no
	// other members.
	EventLeft
	// EventMetaBroadcast reports that the metadata of the last SetMeta has been broadcast, or that
	// there are no other members.
	EventMetaBroadcast

	// The following events are only logged.

	// EventProbeFailed reports that a probe of Info ended without an ack.
	EventProbeFailed
	// EventProbeLate reports that Info did not ack the direct ping within the probe timeout.
	// Indirect pings follow.
	EventProbeLate
	// EventSuspicionExpired reports that Info is dead because it did not refute its suspicion,
	// which had the given number of Confirmations.
	EventSuspicionExpired
	// EventRefuted reports that the node refuted a message of type Message (suspect, dead or alive)
	// from FromName.
	EventRefuted
	// EventUDPFailed reports that Info responded over a stream, but not to packets.
	EventUDPFailed
	// EventReclaimed reports that Other takes the name of Info, which is left or dead.
	EventReclaimed
	// EventReaped reports that the dead or left member Info was removed.
	EventReaped
	// EventPushPull reports the start of a push/pull with Info at the address From. Info is nil if
	// the member is unknown.
	EventPushPull
	// EventPushPullFailed reports that a periodic push/pull with From failed with Err.
	EventPushPullFailed
	// EventRejected reports that a message was rejected, for example because of its versions, a
	// full table or Config.Admit. Err contains the reason.
	EventRejected

	// EventVersions reports that only the protocol versions of an alive member have changed, to
	// those of Info. It is for the application; values of released events never change.
	EventVersions
	// EventRefused reports that Info is dead because it refused connections for RTT. The suspicion
	// had the given number of Confirmations. It is only logged.
	EventRefused
	// EventDigest reports that Info has acked a probe with the digest Payload, which is empty if
	// the member does not support digests. See SetDigester.
	EventDigest
	// EventAbsent reports that the node has been out of contact for so long that its queued
	// broadcasts may be outdated.
	EventAbsent
)

var eventNames = [...]string{
	EventJoin:             "join",
	EventLeave:            "leave",
	EventUpdate:           "update",
	EventConflict:         "conflict",
	EventUser:             "user",
	EventPingAcked:        "ping acked",
	EventExchange:         "exchange",
	EventLeft:             "left",
	EventMetaBroadcast:    "meta broadcast",
	EventProbeFailed:      "probe failed",
	EventProbeLate:        "probe late",
	EventSuspicionExpired: "suspicion expired",
	EventRefuted:          "refuted",
	EventUDPFailed:        "UDP failed",
	EventReclaimed:        "reclaimed",
	EventReaped:           "reaped",
	EventPushPull:         "push/pull",
	EventPushPullFailed:   "push/pull failed",
	EventRejected:         "rejected",
	EventVersions:         "versions",
	EventRefused:          "refused",
	EventDigest:           "digest",
	EventAbsent:           "absent",
}

// String returns the name of k, such as "probe failed" for EventProbeFailed.
func (k EventKind) String() string {
	if k == 0 || int(k) >= len(eventNames) {
		return fmt.Sprintf("EventKind(%d)", uint8(k))
	}
	return eventNames[k]
}

// Event reports a change in the cluster. Info and Other are immutable. Payload is valid until the
// next input.
type Event struct {
	Kind          EventKind
	Left          bool             // Leave
	Status        table.Status     // Conflict: of the member that has the name
	Message       wire.MessageType // Refuted
	Confirmations int              // SuspicionExpired, Refused
	Info          *table.Info
	Member        uint32         // PingAcked: identifies Info.Name while the member is known
	Other         *table.Info    // Conflict, Reclaimed: the claimant
	From          netip.AddrPort // User; PushPull and PushPullFailed: the peer
	FromName      string         // Refuted; Exchange: the expected member
	Payload       []byte         // User, PingAcked, Digest; Exchange: the reply to a request
	RTT           time.Duration  // PingAcked; Exchange of TestPath; Refused: how long
	Exchange      Exchange       // Exchange, User
	Err           error          // Exchange, PushPullFailed, Rejected
	Verdict       *Verdict       // Leave without Left
}

// Verdict says on what grounds a node has marked a member dead. It is immutable.
type Verdict struct {
	// Reporter is the member that sent a dead message about it. It is empty if there was none.
	Reporter string
	// Checked reports that pings of this node were unanswered. Otherwise it relies on Reporter.
	Checked bool
	// Refusing reports that the member refused streams while it was alive, so that a refusal does
	// not show that its agent has stopped.
	Refusing bool
	// Since is the earliest start of the checks that belong to this failure.
	Since time.Time
}

// Outbox is the list of effects of the last input. The memory of effects and their bytes is reused.
type Outbox struct {
	*effects       // nil between inputs if the memory is shared
	head     int   // index of the next effect to return
	pool     *Pool // nil: no sharing
}

// Pool is free memory for the effects of nodes that run in one goroutine.
type Pool struct{ free *effects }

// Share lets o take its memory from p, until Release.
func (o *Outbox) Share(p *Pool) { o.pool = p }

// effects is the memory of a list of effects.
type effects struct {
	list   []Effect
	events []Event // effects may still refer to an earlier array
}

// eventsMax is the length of the longest array of events. A join adds one for each member, and most
// of an array that doubles would stay unused.
const eventsMax = 256

// keepMax is the number of effects above which a node releases the memory after an input. More
// than this are rare.
const keepMax = 64

// bodyKeepBytes is the capacity of Effect.Body above which its memory is released. Messages of
// applications over streams can have a megabyte.
const bodyKeepBytes = 64 << 10

// Begin starts a new list of effects, unless some have not been returned yet.
func (o *Outbox) Begin() {
	switch {
	case o.effects == nil:
		o.acquire()
	case o.head < len(o.list):
		return
	}
	if Invariants {
		o.scribble()
	}
	if cap(o.list) > keepMax && o.pool == nil {
		*o.effects = effects{}
	}
	o.list, o.events, o.head = o.list[:0], o.events[:0], 0
}

// acquire gets memory for the effects.
func (o *Outbox) acquire() {
	if o.pool != nil {
		o.effects, o.pool.free = o.pool.free, nil
	}
	if o.effects == nil {
		o.effects = new(effects)
	}
}

// Add appends an effect. The pointer is valid until the next add.
func (o *Outbox) Add(kind Kind) *Effect {
	i := len(o.list)
	if i == cap(o.list) {
		o.list = append(o.list, Effect{})
	} else {
		o.list = o.list[:i+1]
	}
	e := &o.list[i]
	e.reset(kind)
	return e
}

// Reserve makes room for n more effects. A list that grows to thousands leaves four times its size
// as garbage.
func (o *Outbox) Reserve(n int) { o.list = slices.Grow(o.list, n) }

// reset sets e to Effect{Kind: kind}, but keeps the memory of its bytes.
//
// It names each field, so a new field of Effect must be cleared here. Otherwise it would keep its
// value from an earlier input.
func (e *Effect) reset(kind Kind) {
	e.Kind, e.Checksum, e.WantReply, e.Probe, e.Exchange = kind, false, false, 0, 0
	e.To, e.State, e.Deadline, e.Event = netip.AddrPort{}, nil, time.Time{}, nil
	e.Batch.Reset()
	e.Body = e.Body[:0]
	if cap(e.Body) > bodyKeepBytes {
		e.Body = nil
	}
}

// Packet appends an empty packet to an address.
func (o *Outbox) Packet(to netip.AddrPort) *Effect {
	e := o.Add(Packet)
	e.To = wire.Unmap(to)
	return e
}

// Release returns the memory to the pool, if there is one.
func (o *Outbox) Release() {
	if o.pool != nil && o.effects != nil && o.head == len(o.list) {
		o.pool.free, o.effects, o.head = o.effects, nil, 0
	}
}

// Drop removes the last effect.
func (o *Outbox) Drop() { o.list = o.list[:len(o.list)-1] }

// Event appends an event.
func (o *Outbox) Event(ev Event) { *o.newEvent() = ev }

// newEvent appends an event that still has the values of an earlier one. The pointer is valid until
// the next input.
func (o *Outbox) newEvent() *Event {
	e := o.Add(Deliver)
	if len(o.events) == cap(o.events) {
		o.events = make([]Event, 0, min(max(1, 2*cap(o.events)), eventsMax))
	}
	o.events = o.events[:len(o.events)+1]
	e.Event = &o.events[len(o.events)-1]
	return e.Event
}

// Payload appends an event with a copy of b.
func (o *Outbox) Payload(kind EventKind, b []byte) *Event {
	is := o.newEvent()
	e := &o.list[len(o.list)-1]
	e.Body = append(e.Body, b...)
	*is = Event{Kind: kind, Payload: e.Body}
	return is
}

// Next returns the next effect, or nil if there is none.
func (o *Outbox) Next() *Effect {
	if o.effects == nil || o.head == len(o.list) {
		return nil
	}
	o.head++
	return &o.list[o.head-1]
}

// scribble overwrites the bytes of returned effects, so that tests detect drivers that keep them.
func (o *Outbox) scribble() {
	for i := range o.list {
		e := &o.list[i]
		for _, b := range [][]byte{e.Batch.Body[:cap(e.Batch.Body)], e.Body[:cap(e.Body)]} {
			for n := copy(b, "\xdb"); n < len(b); n *= 2 { // much faster than a loop over the bytes
				copy(b[n:], b[:n])
			}
		}
	}
	clear(o.events)
}

// PacketTo adds an empty packet for a member.
func (o *Outbox) PacketTo(info *table.Info) *Effect {
	e := o.Packet(info.Addr)
	e.Checksum = wire.WantsChecksum(info)
	return e
}

// ReportRejected reports that a message about the named member was rejected.
func (o *Outbox) ReportRejected(why error, message, name string) {
	err := fmt.Errorf("swim: %s: %w (%q)", message, why, name)
	o.Event(Event{Kind: EventRejected, FromName: name, Err: err})
}

// EndMessage ends the message that was appended to the body of the packet e.
func EndMessage(e *Effect) {
	b := &e.Batch
	size := len(b.Body)
	for _, before := range b.Sizes {
		size -= int(before)
	}
	b.Sizes = append(b.Sizes, uint16(size))
}
