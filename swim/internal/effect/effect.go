// Package effect has the outputs of a node: packets, streams and events.
//
// Its state is the effects of the last input, whose memory is reused. It does not know why an effect
// is emitted, and it carries none out.
package effect

import (
	"net/netip"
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
	// Exchange. The application may reply to a SendUserRequest with AppendUserReply or
	// AppendErrorMessage. Otherwise the stream is closed.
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
