package repair

import (
	"fmt"
	"time"

	"serf/broadcast"
	"serf/eventbus"
	"serf/eventbus/lamport"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/membership/snapshot"
)

// AppendRequest appends the range of events to compare.
//
// The range ends at the clock of the previous ack. Later events may still be on their way by
// gossip, and each would start a needless fetch.
func (rp *Repairer) AppendRequest(dst []byte) []byte {
	to := rp.fetches.settled
	from := rp.events.Compared(to)
	return wire.AppendDigestRequest(dst, from, max(from, to))
}

// AppendDigest appends the digest, with the part of the requested range that is stored here.
//
// A sum over events that one side has already removed would differ forever.
func (rp *Repairer) AppendDigest(dst, request []byte) []byte {
	from, to, ok := wire.DecodeDigestRequest(request)
	if !ok {
		return dst
	}
	from = max(from, rp.events.Compared(to))
	to = max(from, to)
	_, failed := rp.table.Sums()
	d := wire.Digest{
		Members: rp.MemberSum(), Failed: failed, Events: rp.events.Sum(from, to), From: from, To: to,
		Intent: rp.members.intent, Plain: rp.env.PlainAcks(), Stamps: rp.events.StampSum(from, to),
	}
	if rp.env.Synced() {
		d.Clocks = rp.Clocks()
	}
	if rp.values != nil {
		d.Values = rp.values.Replica().Sum
	}
	return wire.AppendDigest(dst, &d)
}

// MemberSum returns a hash of the members that have not departed, with their last intents. It
// differs from that of all other members until the first push/pull.
//
// A member that has restarted unnoticed may learn the same members by gossip. It still needs a
// push/pull for the clocks and events, and the difference causes one.
func (rp *Repairer) MemberSum() uint64 {
	sum, _ := rp.table.Sums()
	if !rp.env.Synced() {
		sum += broadcast.Hash(rp.env.Name())
	}
	return sum + rp.node.Sum()
}

// Clocks returns the local Lamport clocks.
func (rp *Repairer) Clocks() wire.Clocks {
	return wire.Clocks{Member: rp.table.Time(), Event: rp.events.Time(), Query: rp.queries.Time()}
}

// followClocks compares the Lamport clocks with those of the peer. If a clock is so far from the
// cluster's that one side would reject all messages of the other, it is set to the cluster's: see
// lamport.Clock. A peer that is joining is usually far behind, and adopts the local clocks.
func (rp *Repairer) followClocks(now time.Time, peer wire.Clocks, joining bool) {
	rejected, behind := false, false
	if peer.Member > rp.table.Time() {
		rp.env.MarkChanged() // for the snapshot
	}
	for _, clock := range [...]struct {
		name      string
		own       func() uint64
		peer      uint64
		follow    func(peer uint64) lamport.Outcome
		onSetBack func(now time.Time)
	}{
		{"member", rp.table.Time, peer.Member, rp.table.FollowClock, rp.onMemberClockSetBack},
		{"event", rp.events.Time, peer.Event, rp.events.FollowClock, rp.onEventClockSetBack},
		{"query", rp.queries.Time, peer.Query, rp.queries.FollowClock, func(time.Time) {}},
	} {
		own := clock.own()
		farBehind := clock.peer < own && own-clock.peer > lamport.AheadMax
		if joining && farBehind {
			// New members start at 1. A few of them must not set back the clock of the cluster.
			continue
		}
		switch clock.follow(clock.peer) {
		case lamport.Agreed:
			continue
		case lamport.Ahead:
			rejected = true
			continue
		case lamport.Behind:
			behind = true
			continue
		case lamport.SetBack:
			clock.onSetBack(now)
		}
		rp.env.Stats.ClocksMoved++
		rp.env.MarkChanged()
		rp.env.Notice(effect.Notice{
			Kind: effect.NoticeClock,
			Err:  fmt.Errorf("%s clock was far from the cluster's, set to %d", clock.name, clock.own()),
		})
	}
	if rejected {
		rp.env.Stats.LTimeRefused++
		rp.env.Drop(fmt.Errorf("membership: push/pull: %w", eventbus.ErrLTime))
	}
	if behind { // the next peer may show that the local clock is wrong
		rp.node.ExpeditePushPulls(1)
	}
}

// onMemberClockSetBack removes the Lamport times that are now in the future, and announces the
// local member with a time that other members accept.
//
// After a start with a damaged snapshot, the peers have rejected the join intent as too far ahead.
// A leaving member announces nothing, because that would cancel its leave.
func (rp *Repairer) onMemberClockSetBack(now time.Time) {
	rp.recorder.SetBack(snapshot.RecordClock)
	rp.members.intent = 0
	rp.table.ForgetLTimes()
	if rp.env.State() == env.Alive {
		rp.table.Announce(rp.env.At(now))
	}
	rp.recorder.RecordClock(rp.table.LamportClock())
}

func (rp *Repairer) onEventClockSetBack(time.Time) { rp.fetches.settled, rp.fetches.due = 0, 0 }
