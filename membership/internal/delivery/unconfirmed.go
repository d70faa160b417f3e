package delivery

import (
	"slices"

	"serf/eventbus"
)

const (
	// unconfirmedMax is the number of unconfirmed events at which later local events wait. At the
	// maximum size, they fill about a quarter of the history.
	unconfirmedMax = 256
	// confirmationAcks is the number of acks without a confirmation after which local events no
	// longer wait.
	confirmationAcks = 16
)

// unconfirmedEvents holds the large local events that no peer is known to have. Package repair
// uploads them, and a leave hands them over.
//
// HashiCorp Serf ignores offers. A script that sends a large event among such members
// and then stops its agent would lose the event.
type unconfirmedEvents struct {
	keys      []eventbus.EventKey // the earliest first
	abandoned uint64              // events that became too old for the history, and are not reported yet
	acksLeft  int                 // of confirmationAcks
}

// delaysSending reports whether further local events must wait for confirmations.
//
// Offers are so short that gossip hardly slows a burst down. On a slow link, the burst would push
// its own start out of the history before any peer has it. But the wait must end if no peer
// confirms anything, because a member without TCP can still send small events.
func (u *unconfirmedEvents) delaysSending() bool {
	return len(u.keys) >= unconfirmedMax && u.acksLeft > 0
}

// remove removes the event with this key, and reports whether that event was unconfirmed.
func (u *unconfirmedEvents) remove(key eventbus.EventKey) bool {
	i := slices.Index(u.keys, key)
	if i >= 0 {
		u.keys = slices.Delete(u.keys, i, i+1)
	}
	return i >= 0
}

// removeBefore removes the events before a Lamport time, and returns their number.
func (u *unconfirmedEvents) removeBefore(ltime uint64) uint64 {
	before := len(u.keys)
	u.keys = slices.DeleteFunc(u.keys, func(key eventbus.EventKey) bool { return key.LTime < ltime })
	return uint64(before - len(u.keys))
}

// abandonBefore gives up the events before a Lamport time. The next ack or the stop reports them.
func (u *unconfirmedEvents) abandonBefore(ltime uint64) { u.abandoned += u.removeBefore(ltime) }

// confirm notes that a peer has offered the event with this key, which need not be a local event.
func (u *unconfirmedEvents) confirm(key eventbus.EventKey) {
	removed := u.remove(key)
	if removed {
		u.acksLeft = confirmationAcks
	}
}

// confirmRange notes that a peer has the local events from one Lamport time up to another, which is
// excluded, and that its history has no room for earlier events.
func (u *unconfirmedEvents) confirmRange(from, to uint64) {
	u.abandonBefore(from)
	u.removeBefore(to)
	u.acksLeft = confirmationAcks
}

// onAck counts an ack, and returns the number of abandoned events to report. floor is the start of
// the local history.
func (u *unconfirmedEvents) onAck(floor uint64) (abandoned uint64) {
	u.acksLeft = max(0, u.acksLeft-1)
	u.abandonBefore(floor)
	abandoned, u.abandoned = u.abandoned, 0
	return abandoned
}

// count returns the number of events that a stop would have to report.
func (u *unconfirmedEvents) count() uint64 { return u.abandoned + uint64(len(u.keys)) }
