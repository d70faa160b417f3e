package valuetable

import "serf/eventbus"

// This file has the outputs with which the state machine makes its driver exchange messages.

// ID identifies a stream, an accepted request or a round of exchanges, in one run of a member.
type ID uint64

// EffectKind determines which fields of an Effect are set.
type EffectKind uint8

const (
	// EffectRequest: the driver sends Message to To over the new stream ID, and reports the result.
	EffectRequest EffectKind = iota + 1
	// EffectPing: the driver pings To over the new stream ID, and reports the result.
	EffectPing
	// EffectCancel: the driver closes the stream ID, whose result is no longer needed.
	EffectCancel
	// EffectReply: the driver sends Message, which describes Table, as the reply to the request ID.
	EffectReply
	// EffectDone: the round ID has ended with Outcome.
	EffectDone
)

// Effect is an action for the driver. The driver may change the Message of a reply, and nothing
// else.
type Effect struct {
	Kind    EffectKind
	ID      ID
	To      *eventbus.Member
	Message *Message
	Table   Table
	Outcome *Outcome
}

// Outcome is the result of a round, in which a member exchanges tables with other members.
type Outcome struct {
	// Asked are the members that the round has contacted. Responses has an element for each.
	Asked     []*eventbus.Member
	Responses []Response

	// IsRefreshed reports that a refresh has got enough replies.
	IsRefreshed bool

	// Result and Known are set by a confirmation. Known are the members and the remembered members
	// at its start.
	Result Result
	Known  []*eventbus.Member
}

// Response is what one exchange has shown about the peer.
type Response struct {
	Receipt Receipt
	// IsCurrent and Uses are those of the peer's last reply.
	IsCurrent bool
	Uses      map[string]Use
	// Shared is the local replica just after that reply. It is nil if the tables still differed.
	Shared *Replica
}
