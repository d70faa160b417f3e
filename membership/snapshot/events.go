package snapshot

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"serf/eventbus"
)

// eventsMax is the maximum number of keys in finishedEvents.list. When it is exceeded, the earliest
// quarter is removed, and all events before the others count as finished. The rest covers the
// 10,000 events that a member can fetch, with a key for each event and one for its name or stamp.
const eventsMax = 28 << 10

// finishedEvents records which user events must not be delivered after a restart. The latest
// Lamport time alone is not enough: events are not delivered in the order of their times, and
// several members may use the same time.
//
// Invariants: latest is the latest time of a finished event. list is sorted, and has no event
// before before.
type finishedEvents struct {
	latest uint64
	before uint64 // all events before this time are finished
	list   []eventbus.EventKey
}

// noEvents is the state before the first event. Lamport times start at 1.
var noEvents = finishedEvents{before: 1}

// add adds a finished event. It returns false if the event was finished already.
func (f *finishedEvents) add(e eventbus.EventKey) bool {
	at, found := f.find(e)
	if e.LTime < f.before || found {
		return false
	}
	f.list = slices.Insert(f.list, at, e)
	if len(f.list) > eventsMax {
		f.finishBefore(f.list[eventsMax/4].LTime + 1)
	}
	return true
}

// find returns the position of e in the list, or where it would be inserted.
func (f *finishedEvents) find(e eventbus.EventKey) (at int, found bool) {
	return slices.BinarySearchFunc(f.list, e, func(a, b eventbus.EventKey) int {
		return cmp.Or(cmp.Compare(a.LTime, b.LTime), cmp.Compare(a.Hash, b.Hash))
	})
}

// finishBefore marks all events before ltime as finished. It returns false if they were already.
func (f *finishedEvents) finishBefore(ltime uint64) bool {
	if ltime <= f.before {
		return false
	}
	f.before = ltime
	at, _ := f.find(eventbus.EventKey{LTime: ltime})
	f.list = slices.Delete(f.list, 0, at)
	return true
}

// setLatest sets the latest time. Files of HashiCorp Serf have only this time. If list
// has no event with it, such an agent wrote the line, and all events up to it are finished.
//
// Otherwise the first run after an upgrade would deliver all recent events again.
func (f *finishedEvents) setLatest(ltime uint64) {
	if ltime < f.latest { // the clock was set back
		*f = noEvents
	}
	f.latest = ltime
	if at, _ := f.find(eventbus.EventKey{LTime: ltime}); at == len(f.list) || f.list[at].LTime != ltime {
		f.finishBefore(ltime + 1)
	}
}

// allUpToLatest reports whether exactly the events up to the latest time are finished.
func (f *finishedEvents) allUpToLatest() bool { return f.before == f.latest+1 && len(f.list) == 0 }

// dropList removes the list after damage. All events up to the latest time then count as finished.
//
// A damaged line may have named a delivered event, which would otherwise run again.
func (f *finishedEvents) dropList() {
	f.list = nil
	f.finishBefore(f.latest + 1)
}

// appendTo appends the lines that replay to f.
//
// The latest time comes last. If its event were not in the list yet, setLatest would mark all
// earlier events as finished.
func (f *finishedEvents) appendTo(dst []byte) []byte {
	var lines []byte
	if !f.allUpToLatest() {
		lines = appendClock(lines, eventsBeforePrefix, f.before)
	}
	for _, e := range f.list {
		lines = appendEvent(lines, e)
	}
	dst = AppendChecksummed(dst, lines)
	return AppendChecksummed(dst, appendClock(nil, eventClockPrefix, f.latest))
}

func appendEvent(dst []byte, e eventbus.EventKey) []byte {
	dst = strconv.AppendUint(append(dst, eventPrefix...), e.LTime, 10)
	dst = strconv.AppendUint(append(dst, ' '), e.Hash, 16)
	return append(dst, '\n')
}

// parseEvent parses the text after eventPrefix.
func parseEvent(text []byte) (e eventbus.EventKey, ok bool) {
	ltime, hash, _ := bytes.Cut(text, []byte{' '})
	t, ok := parseUint(ltime)
	h, err := strconv.ParseUint(string(hash), 16, 64)
	return eventbus.EventKey{LTime: t, Hash: h}, ok && err == nil
}

// applyEventComment applies a comment about finished events. isEvent is false for other comments.
func (s *State) applyEventComment(line []byte, intact bool) (reason string, isEvent bool) {
	if rest, ok := cut(line, eventPrefix); ok {
		e, ok := parseEvent(rest)
		if ok && intact {
			s.events.add(e)
			return "", true
		}
		s.events.dropList()
		return numberReason(ok), true
	}
	if rest, ok := cut(line, eventsBeforePrefix); ok {
		t, ok := parseUint(rest)
		if ok && intact {
			s.events.finishBefore(t)
			return "", true
		}
		s.events.dropList()
		return numberReason(ok), true
	}
	return "", false
}

// numberReason returns the reason why a line with a number is skipped. parsed reports whether the
// number is well-formed.
func numberReason(parsed bool) string {
	if parsed {
		return reasonDamaged
	}
	return reasonNumber
}
