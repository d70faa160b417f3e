package eventbus

import (
	"slices"
	"time"

	"serf/broadcast"
)

// A member stamps each user event when it accepts it. The stamp consists of the member's wall clock
// in milliseconds, and of noise. It tells equal events apart. Its time may be wrong by any amount,
// and therefore only confirms what ages show: see isOlder.
//
// HashiCorp Serf sends no stamps, and removes them in push/pulls. A copy without a stamp therefore
// matches each event with its Lamport time, name and payload.
//
// An event's age corrects its Lamport time but does not replace it. The age is the time since the
// event was sent. Ages are not reliable enough on their own. HashiCorp Serf does not send them.
// Gossip that sat in a paused process's socket looks too new, and events look too old to a virtual
// machine whose clock stopped. Dropping events by age alone could lose the newest event in these
// cases. If a push/pull or fetch returns an event without an age, the receiver does not assume that
// it was just sent. Otherwise, the whole history would look new during an upgrade.
//
// A stamp tells equal events apart, but its time decides nothing alone. If members agreed on a
// clock for stamps, one host that is a few seconds wrong could make all hosts drop the newest
// event. Sequence numbers per sender would need a table of senders in the snapshot, and give no
// order between senders. Starting the event clock at a random value was also rejected, because each
// skipped Lamport time counts as a missed event.
//
// An event that may have left its sender never gets a second Lamport time. A member that has run it
// could recognise the copy only by keeping stamps in its snapshot for good.

const (
	noiseBits = 22
	// stampTolerance is by how much the stamps of two events may disagree with their ages.
	stampTolerance = time.Second
)

// stampTime returns the time in a stamp.
func stampTime(stamp uint64) time.Duration { return time.Duration(stamp>>noiseBits) * time.Millisecond }

// SeedStamps sets the source of the noise. It must differ between members, and between their runs.
func (u *UserEvents) SeedStamps(seed uint64) { u.noise = broadcast.Mix(seed) }

// Stamp notes that the local member accepts e now.
func (u *UserEvents) Stamp(e *PendingEvent) {
	u.noise++
	milli := uint64(min(max(u.wall, 1), 1<<(64-noiseBits)-1))
	e.stamp, e.accepted = milli<<noiseBits|broadcast.Mix(u.noise)>>(64-noiseBits), u.between(0, 0)
	u.lastStamp = e.stamp
}

// StampOf returns the stamp of a stored event, or 0. If e is nil, it returns the last one that Stamp
// has assigned.
func (u *UserEvents) StampOf(e *Event) uint64 {
	if e == nil {
		return u.lastStamp
	}
	return u.originOf(e).stamp
}

// stampKeys is the number of hashes after that of an event that StampKey can return.
const stampKeys = 1 << 32

// PlainKey returns the key that e shares with all equal events of its Lamport time.
func PlainKey(e *Event) EventKey { return keyOf(e.LTime, e.Name, e.Payload) }

// StampKey returns the key by which a snapshot tells e, which has this stamp or none, from equal
// events. The snapshot also needs PlainKey, because a copy may arrive without its stamp.
func StampKey(e *Event, stamp uint64) EventKey { return PlainKey(e).withStamp(stamp) }

func (k EventKey) withStamp(stamp uint64) EventKey {
	return k.plus(1 + broadcast.Mix(stamp)%stampKeys)
}

// isFinished reports whether the previous run may have delivered the event of m, whose PlainKey is
// key. Equal events are told apart only if all of them have stamps.
func (u *UserEvents) isFinished(key EventKey, m *UserMessage) bool {
	has := func(k EventKey) bool {
		_, found := slices.BinarySearchFunc(u.finished, k, compareKeys)
		return found
	}
	at, found := slices.BinarySearchFunc(u.finished, key, compareKeys)
	if !found {
		return false
	}
	next := u.finished[min(at+1, len(u.finished)-1)]
	hasStampKey := next != key && next.LTime == key.LTime && next.Hash-key.Hash <= stampKeys
	return m.Stamp == 0 || !hasStampKey || has(key.withStamp(0)) || has(key.withStamp(m.Stamp))
}

// isOlder reports whether both the ages and the stamps of two events show that x was sent before y,
// and by the same time.
//
// Neither is enough alone. Ages are too low after a virtual machine was paused, and stamps come
// from clocks that may never have been set.
//
// Two matching faults can still drop the newest event on one host: its virtual machine was paused,
// and the clock of the sender is behind by the length of that pause, within stampTolerance.
func (a *ages) isOlder(x, y origin) bool {
	least, most := a.gap(x.sent, y.sent), -a.gap(y.sent, x.sent)
	byStamps := stampTime(y.stamp) - stampTime(x.stamp)
	agree := least-stampTolerance <= byStamps && byStamps <= most+stampTolerance
	return x.stamp != 0 && y.stamp != 0 && agree && min(least, byStamps) > ageMargin
}
