package eventbus

import "serf/eventbus/lamport"

// timeline is the Lamport clock of user events or queries, with the times for which the local
// member accepts them.
type timeline struct {
	clock lamport.Clock
	min   uint64 // earlier messages are not delivered until the process exits
	low   uint64 // earlier messages are not stored, so that duplicates could not be detected
	size  uint64 // number of the latest Lamport times whose messages are stored
}

// newTimeline returns a timeline for window Lamport times, with the clock at 1.
func newTimeline(window int) timeline {
	return timeline{clock: lamport.ClockAt(1), size: uint64(window)}
}

// Time returns the Lamport time of the next message that the local member sends.
func (t *timeline) Time() uint64 { return t.clock.Time() }

// MinTime returns the Lamport time before which all messages are ignored.
func (t *timeline) MinTime() uint64 { return t.min }

// Restore restores the clock of the previous run. Messages up to ltime are not delivered again.
// Restore returns false and changes nothing if ltime is too high to be valid.
func (t *timeline) Restore(ltime uint64) bool {
	restored := t.clock.Restore(ltime)
	if !restored {
		return false
	}
	t.IgnoreBefore(t.clock.Time())
	return true
}

// IgnoreBefore ignores all messages before ltime until the process exits, for a join that ignores
// old events. The clock advances to ltime, so that messages of the local member are never ignored.
// IgnoreBefore does nothing if ltime is too far ahead of the clock.
func (t *timeline) IgnoreBefore(ltime uint64) {
	if ltime == 0 || !t.clock.Accepts(ltime) {
		return
	}
	witnessed := t.clock.Witness(ltime - 1)
	if witnessed {
		t.min = max(t.min, ltime)
	}
}

// floor returns the earliest Lamport time that is recent enough to detect duplicates.
//
// Earlier messages are ignored. They may have been delivered and forgotten, and would run twice.
func (t *timeline) floor() uint64 {
	now := t.clock.Time()
	return max(t.low, now-min(now, t.size))
}
