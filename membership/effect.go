package membership

import (
	"serf/eventbus"
	"serf/membership/internal/effect"
	"serf/membership/snapshot"
)

// Types of other packages that are part of this API.
type (
	Member = eventbus.Member
	Status = eventbus.Status
	// QueryParams describes a query and the members that it is for.
	QueryParams = eventbus.QueryParams
	// KeyResult contains the responses to a key operation.
	KeyResult = eventbus.KeyResult
	// JoinTarget is a join address, with the member's name if that is known.
	JoinTarget = snapshot.JoinTarget
)

// The outputs for the driver. Package serf/membership/internal/effect describes them.
type (
	Effect             = effect.Effect
	EffectKind         = effect.Kind
	Token              = effect.Token
	Done               = effect.Done
	Answer             = effect.Answer
	KeyChange          = effect.KeyChange
	JoinFailure        = effect.JoinFailure
	ApplicationMessage = effect.ApplicationMessage
	ApplicationState   = effect.ApplicationState
	Notice             = effect.Notice
	NoticeKind         = effect.NoticeKind
)

// The values of EffectKind.
const (
	EffectSwim     = effect.KindSwim
	EffectEvent    = effect.KindEvent
	EffectNotice   = effect.KindNotice
	EffectDone     = effect.KindDone
	EffectAnswer   = effect.KindAnswer
	EffectKeys     = effect.KindKeys
	EffectSnapshot = effect.KindSnapshot
	EffectNameLost = effect.KindNameLost
	EffectMessage  = effect.KindMessage
	EffectState    = effect.KindState
	EffectDatagram = effect.KindDatagram
)

// The values of NoticeKind.
const (
	NoticeSwim         = effect.NoticeSwim
	NoticeMember       = effect.NoticeMember
	NoticeReconnect    = effect.NoticeReconnect
	NoticeDropped      = effect.NoticeDropped
	NoticeLeaveTimeout = effect.NoticeLeaveTimeout
	NoticeQueueDepth   = effect.NoticeQueueDepth
	NoticeVoteResult   = effect.NoticeVoteResult
	NoticeKeyQuery     = effect.NoticeKeyQuery
	NoticeKeyRefused   = effect.NoticeKeyRefused
	NoticeRejoin       = effect.NoticeRejoin
	NoticeRejoined     = effect.NoticeRejoined
	NoticeJoinedSelf   = effect.NoticeJoinedSelf
	NoticeRejoinFailed = effect.NoticeRejoinFailed
	NoticeBadPattern   = effect.NoticeBadPattern
	NoticeClock        = effect.NoticeClock
	NoticeEventsUnsent = effect.NoticeEventsUnsent
	NoticeEventsMissed = effect.NoticeEventsMissed
	NoticeOtherCluster = effect.NoticeOtherCluster
)

// NextEffect returns the next effect, or nil if there is none. Call it after each input until it
// returns nil: that invalidates all earlier effects.
func (c *Cluster) NextEffect() *Effect {
	if e := c.env.Next(); e != nil {
		return e
	}
	c.env.Release()
	if c.simulated {
		c.node.ReleaseEffects()
	}
	return nil
}
