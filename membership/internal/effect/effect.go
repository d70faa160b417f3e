// Package effect defines the outputs of a member: effects for the driver, results of commands, and
// notices for the log. They are plain values; the state of an application also encodes itself. The
// package has no state, and knows no rule.
package effect

import (
	"errors"
	"net/netip"
	"time"

	"serf/eventbus"
	"serf/membership/coordinate"
	"serf/membership/snapshot"
	"serf/swim"
)

// Token identifies a command that completes later. The caller chooses it, and receives it with the
// Done effect.
type Token uint64

// Kind determines which field of an Effect is set.
type Kind uint8

const (
	// KindSwim: the driver sends the packet in Wire, or handles its Dial, Reply or Close. It is
	// never a swim.EffectEvent.
	KindSwim Kind = iota + 1
	// KindEvent: the driver delivers Event to applications.
	KindEvent
	// KindNotice: the driver logs Notice.
	KindNotice
	// KindDone: a command has completed with the result Done.
	KindDone
	// KindAnswer: Answer is a reply to a Query.
	KindAnswer
	// KindKeys: the driver uses Keys from now on, stores them if there is a keyring file, and
	// then always calls KeysStored.
	KindKeys
	// KindSnapshot: the driver writes Record to the snapshot.
	KindSnapshot
	// KindNameLost: most members have another address for the local name. The driver must stop
	// the member without Leave.
	KindNameLost
	// KindMessage: the driver passes Message to the application, and replies to its stream.
	KindMessage
	// KindState: the driver passes State to the application.
	KindState
	// KindDatagram: Message was sent with SendDatagram.
	KindDatagram
)

// Effect is an action for the driver. Only the field for its Kind is set. The bytes of packets in
// Wire are valid until the next input, and Notice until NextEffect returns nil.
type Effect struct {
	Kind   Kind
	Wire   *swim.Effect
	Event  *eventbus.Event
	Record *snapshot.Record
	Notice *Notice
	Done   *Done
	Answer *Answer
	Keys   *KeyChange
	// Message and State are immutable.
	Message *ApplicationMessage
	State   *ApplicationState
}

// Done is the result of a command.
type Done struct {
	Token Token
	// Err is nil on success.
	Err error
	// Joined is the number of targets of a Join that responded. Failures contains the others.
	Joined   int
	Failures []JoinFailure
	// Query contains the totals of a Query.
	Query eventbus.QueryEnd
	// Keys is the result of a key operation. It is set even if Err is not nil.
	Keys *eventbus.KeyResult
	// From and RTT are the sender of the ack and the round-trip time of a TestPath.
	From netip.AddrPort
	RTT  time.Duration
}

// Answer is a reply to a query of this member. It is immutable.
type Answer struct {
	Token Token
	// Ack reports that From has received the query. Otherwise, Payload is its response.
	Ack bool
	// TooLarge reports that the response of From is too large to be sent, and Payload describes it.
	// A shorter response may follow.
	TooLarge bool
	From     string
	Payload  []byte
}

// KeyChange is a changed keyring. It is immutable.
type KeyChange struct {
	// Generation numbers the changes.
	Generation uint64
	// Keys contains the primary key first.
	Keys [][]byte
}

// JoinFailure is a target of a Join that did not respond.
type JoinFailure struct {
	Target snapshot.JoinTarget
	Err    error
}

// NoticeKind is the reason for a Notice.
type NoticeKind uint8

const (
	// NoticeSwim: Swim is an event of the failure detector.
	NoticeSwim NoticeKind = iota + 1
	// NoticeMember: Member has changed as described by Type. Forced reports that an operator caused
	// it. Unlike the Event, the notice is never coalesced.
	NoticeMember
	// NoticeReconnect: the failed Member is contacted again.
	NoticeReconnect
	// NoticeDropped: a message was ignored because of Err.
	NoticeDropped
	// NoticeLeaveTimeout: a step of the local leave timed out, as described by Err. The leave
	// continues.
	NoticeLeaveTimeout
	// NoticeQueueDepth: Queue has Depth broadcasts, at least Config.QueueDepthWarning.
	NoticeQueueDepth
	// NoticeVoteResult: Votes members responded to a vote on the local name, VotesFor of them with
	// the local address. Lost reports that the name belongs to another address. If Target is set,
	// most members named that address, but no agent responded there.
	NoticeVoteResult
	// NoticeKeyQuery: a member requested a key operation by the query Query.
	NoticeKeyQuery
	// NoticeKeyRefused: such an operation failed here because of Err. The requesting member
	// receives the same error. Query is set if the keyring has rejected the change.
	NoticeKeyRefused
	// NoticeRejoin: this member is alone, and contacts the former member or seed Target.
	NoticeRejoin
	// NoticeRejoined: Target responded.
	NoticeRejoined
	// NoticeJoinedSelf: Target is another address of this member's host, where this member
	// responded itself.
	NoticeJoinedSelf
	// NoticeRejoinFailed: no target has responded so far. Err is the last error. The attempts
	// continue.
	NoticeRejoinFailed
	// NoticeBadPattern: a query was ignored because its filter contains the invalid regular
	// expression Query.
	NoticeBadPattern
	// NoticeClock: a Lamport clock was far from the cluster's and set to it, as described by Err.
	NoticeClock
	// NoticeEventsUnsent: Depth local user events were accepted, but other members may not get
	// them. Err describes it.
	NoticeEventsUnsent
	// NoticeEventsMissed: user events of other members cannot be delivered, as described by Err.
	NoticeEventsMissed
	// NoticeOtherCluster: the address of Target, a former member or a seed, now belongs to an agent
	// of another cluster. Err describes it.
	NoticeOtherCluster
)

// Notice is a fact for the log.
type Notice struct {
	Kind            NoticeKind
	Swim            swim.Event
	Type            eventbus.EventType
	Member          *eventbus.Member
	Target          snapshot.JoinTarget // Rejoin, Rejoined, OtherCluster
	Forced          bool
	Verdict         *swim.Verdict // Member: of a failure, unless only the table of a peer shows it
	Votes, VotesFor int
	Lost            bool
	Query           string // KeyQuery, BadPattern
	Queue           string // QueueDepth: Intent, Event or Query
	Depth           int    // QueueDepth, EventsUnsent
	Err             error

	// Coordinate is that of the peer with swim.EventPingAcked, or nil if none was accepted.
	Coordinate *coordinate.Coordinate
}

// ApplicationMessage is a message of another member's application.
type ApplicationMessage struct {
	From    string
	Payload []byte
	// Exchange is the stream of a Send, or 0 for a Broadcast. The driver must reply to the stream
	// with swim.AppendUserReply or swim.AppendErrorMessage.
	Exchange swim.Exchange
	// To is the eventbus.ReceiverID of a Send. The driver must reject a message for another member.
	To uint32
}

// Errors of commands that several parts return. Package membership describes them.
var (
	ErrStopped          = errors.New("membership: shut down")
	ErrBusy             = errors.New("membership: too many commands in progress")
	ErrJoinFailed       = errors.New("membership: no address responded")
	ErrQueryVersion     = errors.New("feature not supported")
	ErrNoRelay          = errors.New("membership: the member does not relay responses")
	ErrBroadcastDropped = errors.New("membership: broadcast dropped because the queue was full")
)
