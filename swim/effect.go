package swim

import "serf/swim/internal/effect"

// The outputs of a node. [serf/swim/internal/effect] describes them.
type (
	Effect     = effect.Effect
	EffectKind = effect.Kind
	Event      = effect.Event
	EventKind  = effect.EventKind
	Exchange   = effect.Exchange
	Verdict    = effect.Verdict
)

// The kinds of effects and events.
const (
	EffectPacket = effect.Packet
	EffectDial   = effect.Dial
	EffectReply  = effect.Reply
	EffectClose  = effect.Close
	EffectEvent  = effect.Deliver

	EventJoin             = effect.EventJoin
	EventLeave            = effect.EventLeave
	EventUpdate           = effect.EventUpdate
	EventConflict         = effect.EventConflict
	EventUser             = effect.EventUser
	EventPingAcked        = effect.EventPingAcked
	EventExchange         = effect.EventExchange
	EventLeft             = effect.EventLeft
	EventMetaBroadcast    = effect.EventMetaBroadcast
	EventProbeFailed      = effect.EventProbeFailed
	EventProbeLate        = effect.EventProbeLate
	EventSuspicionExpired = effect.EventSuspicionExpired
	EventRefuted          = effect.EventRefuted
	EventUDPFailed        = effect.EventUDPFailed
	EventReclaimed        = effect.EventReclaimed
	EventReaped           = effect.EventReaped
	EventPushPull         = effect.EventPushPull
	EventPushPullFailed   = effect.EventPushPullFailed
	EventRejected         = effect.EventRejected
	EventVersions         = effect.EventVersions
	EventRefused          = effect.EventRefused
	EventDigest           = effect.EventDigest
	EventAbsent           = effect.EventAbsent
)

// Accepted returns the exchange number of the i-th accepted stream.
func Accepted(i uint64) Exchange { return effect.Accepted(i) }
