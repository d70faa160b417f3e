package repair

import (
	"time"

	"serf/membership/internal/delivery"
	"serf/membership/internal/roster"
	"serf/membership/internal/wire"
	"serf/swim"
)

// This file creates and merges Serf's part of push/pulls, the user state.

// WithUserState returns a copy of s that includes the user state. It returns s if that is nil, or
// if it has no members: that only inspects the peer, which may belong to another cluster.
func (rp *Repairer) WithUserState(now time.Time, s *swim.State) *swim.State {
	if s == nil || len(s.Members) == 0 {
		return s
	}
	with := *s
	if rp.encoded == nil {
		rp.replay = rp.events.AppendReplay(now, rp.replay[:0])
		rp.encoded = rp.syncer.Encode(rp.env.At(now), rp.Clocks(), rp.replay)
		rp.encoded = rp.withOffer(rp.encoded)
	}
	with.User = rp.encoded
	return &with
}

// WithEvents returns a copy of s whose user state has the encoded events instead of the latest
// ones.
func (rp *Repairer) WithEvents(now time.Time, s *swim.State, events []byte) *swim.State {
	with := *s
	with.User = rp.withOffer(rp.syncer.Encode(rp.env.At(now), rp.Clocks(), events))
	return &with
}

// withOffer returns the user state b with an offer of the local values, if there are any.
func (rp *Repairer) withOffer(b []byte) []byte {
	if rp.values == nil {
		return b
	}
	return rp.values.AppendOffer(b[:len(b):len(b)])
}

// EventClockOf returns the event clock in the user state b, or 0 if b is empty or malformed.
func (rp *Repairer) EventClockOf(b []byte) uint64 {
	s, err := rp.syncer.Decode(b)
	if err != nil {
		return 0
	}
	return s.EventLTime
}

// MergeStatuses merges the clocks and member statuses of the user state b. joining reports that the
// peer joins this member. It returns the state for MergeEvents, or nil if b is empty or malformed.
func (rp *Repairer) MergeStatuses(now time.Time, b []byte, joining bool) *roster.PushPull {
	if len(b) == 0 {
		rp.env.Stats.StateEmpty++
		return nil
	}
	s, err := rp.syncer.Decode(b)
	if err != nil {
		rp.env.Stats.StateMalformed++
		rp.env.Drop(err)
		return nil
	}
	if s.Offer != nil && rp.values != nil {
		offer, _ := wire.DecodeJoin(s.Offer) // other bytes offer nothing
		offer.ValueStamp = 0                 // a host that joins with an older table may have to yield
		rp.values.OnOffer(now, offer)
	}
	rp.followClocks(now, wire.Clocks{Member: s.LTime, Event: s.EventLTime, Query: s.QueryLTime}, joining)
	if err := rp.syncer.Merge(rp.env.At(now), s); err != nil {
		rp.env.Drop(err)
	}
	return s
}

// MergeEvents merges the user events of s. The member is in sync with the cluster afterwards.
func (rp *Repairer) MergeEvents(now time.Time, s *roster.PushPull, o delivery.MergeOptions) {
	rp.events.Merge(now, s.Events, s.EventLTime, o)
	rp.env.MarkSynced()
	rp.events.ReleaseStartupBuffer(now)
	rp.syncer.Compact()
}

// CorrectStatuses is roster.Syncer.Correct.
func (rp *Repairer) CorrectStatuses(now time.Time, s *roster.PushPull, members []swim.MemberState) []wire.LeaveIntent {
	return rp.syncer.Correct(rp.env.At(now), s, members)
}
