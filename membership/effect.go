package membership

import (
	"serf/eventbus"
	"serf/membership/internal/effect"
	"serf/membership/snapshot"
)

// Types of other packages that are part of this API.
type (
	// Member is the state of a member at one point in time. See [serf/eventbus.Member].
	Member = eventbus.Member
	// Status is the status of a Member. See [serf/eventbus.Status].
	Status = eventbus.Status
	// QueryParams describes a query and the members that it is for. See
	// [serf/eventbus.QueryParams].
	QueryParams = eventbus.QueryParams
	// JoinTarget is a join address, with the member's name if that is known. See
	// [serf/membership/snapshot.JoinTarget].
	JoinTarget = snapshot.JoinTarget
)

// The outputs for the driver.
type (
	// Effect is an action for the driver. See [serf/membership/internal/effect.Effect].
	Effect = effect.Effect
	// Token identifies a command in its Done. See [serf/membership/internal/effect.Token].
	Token = effect.Token
	// Done reports the end of a command. See [serf/membership/internal/effect.Done].
	Done = effect.Done
	// Answer is an ack or a response to a query. See [serf/membership/internal/effect.Answer].
	Answer = effect.Answer
	// KeyChange is a change of the keyring. See [serf/membership/internal/effect.KeyChange].
	KeyChange = effect.KeyChange
	// JoinFailure says why a target was not joined. See
	// [serf/membership/internal/effect.JoinFailure].
	JoinFailure = effect.JoinFailure
	// ApplicationMessage is a message of another member's application. See
	// [serf/membership/internal/effect.ApplicationMessage].
	ApplicationMessage = effect.ApplicationMessage
	// ApplicationState is the state of another member's application. See
	// [serf/membership/internal/effect.ApplicationState].
	ApplicationState = effect.ApplicationState
	// Notice reports something for the log. See [serf/membership/internal/effect.Notice].
	Notice = effect.Notice
)

// The values of Effect.Kind. [serf/membership/internal/effect.KindSwim] describes them.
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

// The values of Notice.Kind. [serf/membership/internal/effect.NoticeSwim] describes them.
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
