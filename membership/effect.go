package membership

import (
	"net/netip"
	"time"

	"serf/eventbus"
	"serf/membership/snapshot"
	"serf/swim"
)

// Types of package eventbus that are part of this API.
type (
	Member = eventbus.Member
	Status = eventbus.Status
)

// Token identifies a command that completes later. The caller chooses it, and receives it with the
// Done effect.
type Token uint64

// EffectKind determines which field of an Effect is set.
type EffectKind uint8

const (
	// EffectSwim: the driver sends the packet in Wire, or handles its Dial, Reply or Close. It is
	// never a swim.EffectEvent.
	EffectSwim EffectKind = iota + 1
	// EffectEvent: the driver delivers Event to applications.
	EffectEvent
	// EffectNotice: the driver logs Notice.
	EffectNotice
	// EffectDone: a command has completed with the result Done.
	EffectDone
	// EffectAnswer: Answer is a reply to a Query.
	EffectAnswer
	// EffectKeys: the driver uses Keys from now on, stores them if there is a keyring file, and
	// then always calls KeysStored.
	EffectKeys
	// EffectSnapshot: the driver writes Record to the snapshot.
	EffectSnapshot
	// EffectNameLost: most members have another address for the local name. The driver must stop
	// the member without Leave.
	EffectNameLost
	// EffectMessage: the driver passes Message to the application, and replies to its stream.
	EffectMessage
	// EffectState: the driver passes State to the application.
	EffectState
	// EffectDatagram: Message was sent with SendDatagram.
	EffectDatagram
)

// Effect is an action for the driver. Only the field for its Kind is set. The bytes of packets in
// Wire are valid until the next input, and Notice until NextEffect returns nil.
type Effect struct {
	Kind   EffectKind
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
	Keys *KeyResult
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

// KeyResult contains the responses to a key operation.
type KeyResult struct {
	// Messages contains the messages of members by their names, mostly errors.
	Messages map[string]string
	// Keys is the number of members that have each key, in base64. PrimaryKeys is the number of
	// members whose primary key it is. Only ListKeys sets them. Other operations count responses
	// under the empty key.
	Keys, PrimaryKeys map[string]int
	// NumNodes is the number of members, NumResp that of responses, and NumErr that of errors among
	// these.
	NumNodes, NumResp, NumErr int
	// NotStored are the sorted names of members whose changed keys a restart would undo. HashiCorp
	// Serf and earlier releases do not report this.
	NotStored []string
}

// JoinTarget is a join address, with the member's name if that is known.
type JoinTarget = snapshot.JoinTarget

// JoinFailure is a target of a Join that did not respond.
type JoinFailure struct {
	Target JoinTarget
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
	// NoticeEventsUnsent: Depth local user events were accepted, but not sent before this member
	// left or stopped. Err describes it.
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
	Member          *Member
	Target          JoinTarget // Rejoin, Rejoined, OtherCluster
	Forced          bool
	Verdict         *swim.Verdict // Member: of a failure, unless only the table of a peer shows it
	Votes, VotesFor int
	Lost            bool
	Query           string // KeyQuery, BadPattern
	Queue           string // QueueDepth: Intent, Event or Query
	Depth           int    // QueueDepth, EventsUnsent
	Err             error
}
