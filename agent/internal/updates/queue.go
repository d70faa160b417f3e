package updates

import (
	"cmp"
	"slices"
	"time"
)

// queue holds the updates of a Sender in the order of their numbers.
//
// Invariants: the first entry is not replaced; at most half of the entries are.
type queue struct {
	entries []entry
	byKey   map[string]uint64 // number of the latest entry with the key
	len     int               // number of entries that are not replaced
	floor   uint64            // earlier entries were removed
	floorAt time.Duration     // when the latest of them was added
	acked   uint64            // at least one receiver has acked all earlier entries
	next    uint64            // number of the next entry
}

type entry struct {
	number   uint64
	at       time.Duration
	ackedAt  time.Duration // by the first receiver; valid below queue.acked
	key      string
	payload  []byte
	replaced bool
}

func (q *queue) has(key string) bool {
	_, ok := q.byKey[key]
	return ok
}

// add appends an update. Unless key is empty, it replaces the one with the same key.
func (q *queue) add(now time.Duration, key string, payload []byte) {
	if number, ok := q.byKey[key]; ok {
		e := &q.entries[q.index(number)]
		e.key, e.payload, e.replaced = "", nil, true
		q.len--
		q.compact()
	}
	if key != "" {
		if q.byKey == nil {
			q.byKey = make(map[string]uint64)
		}
		q.byKey[key] = q.next
	}
	q.entries = append(q.entries, entry{number: q.next, at: now, key: key, payload: payload})
	q.len++
	q.next++
}

// removeFirst removes the oldest update.
func (q *queue) removeFirst() {
	delete(q.byKey, q.entries[0].key)
	q.floor, q.floorAt = q.entries[0].number+1, q.entries[0].at
	q.entries[0] = entry{replaced: true}
	q.len--
	q.compact()
}

// compact restores the invariants. An empty queue releases its memory.
func (q *queue) compact() {
	if q.len == 0 {
		q.entries, q.byKey = nil, nil
		return
	}
	for q.entries[0].replaced {
		q.entries = q.entries[1:]
	}
	if len(q.entries) > 2*q.len {
		q.entries = slices.DeleteFunc(q.entries, func(e entry) bool { return e.replaced })
	}
}

// index returns the position of the first entry whose number is at least number.
func (q *queue) index(number uint64) int {
	i, _ := slices.BinarySearchFunc(q.entries, number, func(e entry, n uint64) int { return cmp.Compare(e.number, n) })
	return i
}

// noteAck notes that a receiver lacks no update before next.
func (q *queue) noteAck(now time.Duration, next uint64) {
	for i := q.index(q.acked); i < len(q.entries) && q.entries[i].number < next; i++ {
		q.entries[i].ackedAt = now
	}
	q.acked = max(q.acked, next)
}

// lag returns for how long another receiver has had the first queued update from next on.
func (q *queue) lag(now time.Duration, next uint64) time.Duration {
	if i := q.index(next); i < len(q.entries) && q.entries[i].number < q.acked {
		return now - q.entries[i].ackedAt
	}
	return 0
}

// firstSince returns the number of the first update that was added at the given time or later.
func (q *queue) firstSince(at time.Duration) uint64 {
	i, _ := slices.BinarySearchFunc(q.entries, at, func(e entry, at time.Duration) int { return cmp.Compare(e.at, at) })
	if i == len(q.entries) {
		return q.next
	}
	return q.entries[i].number
}

// latestBefore returns when the latest update before number was added, or never if there is none.
// Replaced updates do not count. number must be at least q.floor.
func (q *queue) latestBefore(number uint64) time.Duration {
	for _, e := range slices.Backward(q.entries[:q.index(number)]) {
		if !e.replaced {
			return e.at
		}
	}
	if q.floor == 0 {
		return never
	}
	return q.floorAt
}

// encode appends the updates that start at from and fit into room bytes. It returns the number of
// the first one that does not.
func (q *queue) encode(dst []byte, from uint64, room int) (_ []byte, to uint64) {
	for _, e := range q.entries[q.index(from):] {
		if e.replaced {
			continue
		}
		with := append(appendVarints(dst, e.number-from, uint64(len(e.payload))), e.payload...)
		if len(with) > room {
			return dst, e.number
		}
		dst = with
	}
	return dst, q.next
}
