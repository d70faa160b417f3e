// Package lamport implements a Lamport clock, which orders intents, user events and queries.
//
// This package is an internal part of the agent. Its API is not stable. Programs that embed a
// member import package agent.
//
// Start with Clock: Time returns the time of the next message, Witness applies the time of a
// received message, and Follow the clock of a peer.
//
// # Model
//
// After witnessing a time, a clock is later than that time. Only Follow can set it back. This
// happens if a wrong time was restored from a snapshot, received from a single peer, or forged, and
// the cluster is far behind it. It also happens beyond RestoreMax.
//
// # Limits
//
// A message whose time is more than AheadMax ahead is rejected. Otherwise, one forged message would
// advance the clocks of the whole cluster permanently. The clock of a peer may be further ahead,
// because the cluster may have reached that time in small steps, or by a forged message that
// HashiCorp Serf accepted.
//
// # Deviations
//
// HashiCorp Serf accepts every time and wraps to zero after 2^64-1.
package lamport

import "math"

// AheadMax is how far ahead the time of a message may be. With a million intents per second, a
// clock would need an hour to advance this far. An attacker would have to send 2^32 forged messages
// to move a clock to the end of its range.
const AheadMax = 1 << 32

// RestoreMax is the latest time that is accepted from a snapshot, or from a peer whose clock is
// more than AheadMax ahead. A clock does not reach it in normal operation, but HashiCorp Serf has
// written 2^64-1 for a clock that had not started.
const RestoreMax = 1 << 62

const (
	// behindMax is the number of consecutive peers that must be far behind before an unconfirmed
	// clock is set back. The first one may have just started, and adopts this clock instead.
	behindMax = 2
	// confirmedBehindMax is the same number for a confirmed clock. Forged messages can move the
	// clocks of a few members while these are cut off from the others. If more than a fifth of the
	// cluster is affected, the others probably follow before: see evidenceMax.
	confirmedBehindMax = 8
	// evidenceMax is the evidence that moves a confirmed clock more than AheadMax ahead. Each peer
	// that is far ahead adds evidenceWeight, and each other peer removes 1. A single peer with a
	// wrong clock is corrected before it reaches the limit. If more than a fifth of the peers are
	// far ahead, as after a forged message that HashiCorp Serf accepted, the clock follows them.
	evidenceMax    = 4 * evidenceWeight
	evidenceWeight = 4
)

// Clock is a Lamport clock. Its zero value has the time 0. It is not safe for concurrent use.
type Clock struct {
	now       uint64
	confirmed bool  // a peer's clock was within AheadMax
	behind    uint8 // consecutive peers that were far behind
	evidence  uint8 // for a cluster that is far ahead; see evidenceMax
}

// ClockAt returns a clock with the time t.
func ClockAt(t uint64) Clock { return Clock{now: t} }

// Time returns the time of the next message.
func (c *Clock) Time() uint64 { return c.now }

// Restore makes the clock later than t, the time recorded by a previous run. It returns false and
// changes nothing if t is later than RestoreMax.
func (c *Clock) Restore(t uint64) bool {
	if t > RestoreMax {
		return false
	}
	c.now = max(c.now, t+1)
	return true
}

// Increment adds one and returns the new time. A clock at the end of its range does not change.
func (c *Clock) Increment() uint64 {
	if c.now < math.MaxUint64 {
		c.now++
	}
	return c.now
}

// Accepts reports whether Witness would accept t.
func (c *Clock) Accepts(t uint64) bool { return t < c.now || t-c.now <= AheadMax }

// Witness makes the clock later than t. It returns false and changes nothing if t is more than
// AheadMax ahead.
func (c *Clock) Witness(t uint64) bool {
	if !c.Accepts(t) {
		return false
	}
	if t >= c.now {
		c.now = t
		c.Increment()
	}
	return true
}

// Outcome is the result of Follow.
type Outcome uint8

const (
	// Agreed: the two clocks were within AheadMax, and this one is now at least as late as the
	// other.
	Agreed Outcome = iota
	// Jumped: the clock moved forward by more than AheadMax.
	Jumped
	// SetBack: the clock moved back by more than AheadMax. Its earlier times are invalid.
	SetBack
	// Ahead: the peer is too far ahead. Nothing changed.
	Ahead
	// Behind: the peer is too far behind. Nothing changed, but the next peer may show that this
	// clock is wrong.
	Behind
)

// Follow updates the clock with that of a peer. peer is the time of its next message, or 0 if it is
// unknown.
//
// A clock is confirmed once it was within AheadMax of the clock of a peer. Until then, it follows
// peers at any distance: forward immediately, and back when two consecutive peers are far behind.
//
// A confirmed clock moves more than AheadMax ahead only if several peers are there, and never
// beyond RestoreMax. It is set back if many consecutive peers are far behind, or if it is beyond
// RestoreMax itself. Forged messages can move a whole cluster there, and new members, which do not
// follow it, then correct it.
//
// A forged Lamport time is corrected only if few members have received it. A member sets its
// Lamport clock back if eight consecutive peers are far behind it. If more than a fifth of the
// members have accepted the forged time, the rest usually move their clocks forward instead. Events
// in transit during this jump look too old and can be lost. HashiCorp Serf also ignores these
// events, so keeping them would make a mixed cluster inconsistent.
func (c *Clock) Follow(peer uint64) Outcome {
	switch {
	case peer == 0:
		return Agreed
	case peer > c.now && !c.Accepts(peer-1):
		return c.followAhead(peer)
	case c.now > peer && c.now-peer > AheadMax:
		return c.followBack(peer)
	}
	c.now = max(c.now, peer)
	c.confirmed, c.behind = true, 0
	if c.evidence > 0 {
		c.evidence--
	}
	return Agreed
}

// followAhead handles a peer whose clock is more than AheadMax ahead.
//
// One peer with a damaged snapshot must not move the clocks of the cluster. But a forged message
// may have moved the whole cluster there, and a clock that stayed behind would reject all messages.
// A confirmed clock therefore follows only after several such peers.
func (c *Clock) followAhead(peer uint64) Outcome {
	if peer > RestoreMax {
		return Ahead
	}
	// The peer counts as evidence even if its time is rejected now. Otherwise a confirmed clock
	// could never follow a cluster that has moved.
	c.evidence += evidenceWeight
	if c.confirmed && c.evidence < evidenceMax {
		return Ahead
	}
	*c = Clock{now: peer, confirmed: c.confirmed}
	return Jumped
}

// followBack handles a peer whose clock is more than AheadMax behind.
//
// If the local snapshot was damaged, this clock is far ahead, and all peers reject the messages of
// this member until the clock is set back. A single peer proves nothing, because it may have just
// started.
func (c *Clock) followBack(peer uint64) Outcome {
	limit := uint8(behindMax)
	if c.confirmed {
		limit = confirmedBehindMax
	}
	c.behind++
	if c.behind < limit && c.now <= RestoreMax {
		return Behind
	}
	*c = Clock{now: peer}
	return SetBack
}
