package eventbus

// Policy selects which event a full Ring drops.
type Policy uint8

const (
	// DropOldest drops the oldest event, for readers that need the current state.
	DropOldest Policy = iota
	// DropNewest drops the new event, for readers that need the first events without gaps.
	DropNewest
)

// Ring is a bounded ring buffer for the events of one subscriber. Several Rings can share events,
// so that many slow subscribers use little more memory than one. It is not safe for concurrent use.
//
// Invariants: len ≤ len(buffer) ≤ capacity; the events start at buffer[head] and wrap around;
// large is the sum of their largeBytes, at most ringLargeBytesMax.
type Ring struct {
	filter   Filter
	policy   Policy
	capacity int
	buffer   []*Event
	head     int
	len      int
	large    int
	dropped  uint64
}

// ringStart is the initial size of the buffer in events. Most subscribers need no more.
const ringStart = 8

// ringLargeBytesMax limits the large user events in a Ring, which would otherwise need ten times
// the memory of a Ring that is full of small ones. It is more than twice the history of events.
const ringLargeBytesMax = 24 << 20

// NewRing returns an empty Ring for up to capacity events (at least one) that match filter. The
// Ring is also full if its user events of more than 1,400 bytes have 24 MiB together.
func NewRing(filter Filter, capacity int, policy Policy) *Ring {
	return &Ring{filter: filter, policy: policy, capacity: max(1, capacity)}
}

// Push adds e if it matches the filter. The caller must not change e afterwards. A full Ring drops
// and counts as many events as necessary.
//
// A subscriber that stops reading must neither block the agent nor use unlimited memory.
func (r *Ring) Push(e *Event) {
	if !r.filter.Match(*e) {
		return
	}
	size := largeBytes(e)
	for r.len == r.capacity || r.large+size > ringLargeBytesMax {
		r.dropped++
		if r.policy == DropNewest || r.len == 0 {
			return
		}
		r.Next()
	}
	if r.len == len(r.buffer) {
		r.grow()
	}
	r.buffer[(r.head+r.len)%len(r.buffer)] = e
	r.len++
	r.large += size
}

func (r *Ring) grow() {
	bigger := make([]*Event, min(r.capacity, max(ringStart, 2*len(r.buffer))))
	n := copy(bigger, r.buffer[r.head:])
	copy(bigger[n:], r.buffer[:r.head])
	r.buffer, r.head = bigger, 0
}

// Next removes and returns the oldest event. It returns false if the Ring is empty.
func (r *Ring) Next() (Event, bool) {
	if r.len == 0 {
		return Event{}, false
	}
	e := r.buffer[r.head]
	r.buffer[r.head] = nil
	r.head = (r.head + 1) % len(r.buffer)
	r.len--
	r.large -= largeBytes(e)
	return *e, true
}

// Dropped returns the number of events dropped since NewRing.
func (r *Ring) Dropped() uint64 { return r.dropped }
