package sim

import (
	"math"
	"math/bits"
)

// never is the deadline of an event that does not happen.
const never = math.MaxInt64

// event is a scheduled event.
type event struct {
	at   int64  // nanoseconds since the start of the simulation
	seq  uint64 // order of scheduling, for events with equal times
	run  func() // nil: wake the host
	host int32  // the host to wake
	next int32  // index of the next event in the slot; the last one links to the first
}

func (e *event) before(o *event) bool { return e.at < o.at || (e.at == o.at && e.seq < o.seq) }

// Time ranges of the timing wheel, as powers of two in nanoseconds.
const (
	turnBits = 32 // the wheel covers 4.3 s: more than the probe and gossip intervals
	slotBits = 20 // a slot covers 1.05 ms, or less for many hosts
)

// clock is a queue of events in order of (at, seq). Most events are due within seconds. They are in
// a timing wheel with a few events per slot. Later events are in a heap.
//
// Invariants: now is in slot turn. The events of this slot and of the following slots-1 ones are in
// the wheel, all others in late. The number of slots is a power of two. Each slot is a sorted
// circular list, stored as the index of its last event, or 0 if empty.
type clock struct {
	now   int64
	seq   uint64
	bits  uint8 // a slot is 1<<bits nanoseconds
	turn  int64 // present slot, counted from the start of the simulation
	wheel []int32
	held  int     // number of events in the wheel
	list  []event // memory of the wheel's events; index 0 is unused
	free  int32   // index of the first free element; next links to others
	late  eventHeap
}

// newClock returns a clock for the given number of hosts. More hosts get shorter slots, so that the
// number of events per slot stays small.
func newClock(hosts int) clock {
	slot := slotBits - min(bits.Len(uint(hosts)/128), 8)
	return clock{bits: uint8(slot), wheel: make([]int32, 1<<(turnBits-slot)), list: make([]event, 1)}
}

// slot returns the slot of a time, counted from the start of the simulation.
func (c *clock) slot(at int64) int64 { return at >> c.bits }

// schedule calls run at the given time, or now if that has passed.
func (c *clock) schedule(at int64, run func()) { c.add(event{at: at, run: run}) }

// add schedules e. It returns the event's place for remove, or 0 if e cannot be removed.
func (c *clock) add(e event) (place int32) {
	c.seq++
	e.at, e.seq = max(e.at, c.now), c.seq
	return c.insert(e)
}

func (c *clock) insert(e event) (place int32) {
	slot, slots := c.slot(e.at), int64(len(c.wheel))
	if slot >= c.turn+slots {
		c.late.push(e)
		return 0
	}
	place = c.free
	if place == 0 {
		place = int32(len(c.list))
		c.list = append(c.list, event{})
	}
	is, last := &c.list[place], &c.wheel[slot&(slots-1)]
	c.free = is.next
	c.held++
	if *last == 0 {
		e.next, *last = place, place
		*is = e
		return place
	}
	behind := &c.list[*last] // the event before e: usually the last one
	if e.before(behind) {
		for next := &c.list[behind.next]; !e.before(next); next = &c.list[behind.next] {
			behind = next
		}
	} else {
		*last = place
	}
	e.next, behind.next = behind.next, place
	*is = e
	return place
}

// remove removes the event at a place. The event must still be scheduled.
func (c *clock) remove(place int32) {
	last := &c.wheel[c.slot(c.list[place].at)&int64(len(c.wheel)-1)]
	behind := *last
	for c.list[behind].next != place {
		behind = c.list[behind].next
	}
	c.take(last, behind)
}

// take removes the event after the one at index behind. last is the slot's last event. The result
// is valid until the next event is scheduled.
func (c *clock) take(last *int32, behind int32) *event {
	place := c.list[behind].next
	is := &c.list[place]
	c.list[behind].next = is.next
	if place == *last {
		*last = behind
	}
	if place == behind {
		*last = 0
	}
	is.next, c.free = c.free, place
	c.held--
	return is
}

// next removes the earliest event that is due by until, and advances the time to it. It returns nil
// if there is none. The result is valid until the next event is scheduled.
func (c *clock) next(until int64) *event {
	last := &c.wheel[c.turn&int64(len(c.wheel)-1)]
	for ; *last == 0; last = &c.wheel[c.turn&int64(len(c.wheel)-1)] {
		turned := c.turnTo(c.slot(until))
		if !turned {
			return nil
		}
	}
	if c.list[c.list[*last].next].at > until {
		return nil
	}
	first := c.take(last, *last)
	c.now = first.at
	return first
}

// turnTo advances to the next slot with events, but not beyond last. It may stop earlier to move
// events from the heap to the wheel. It reports whether it advanced.
func (c *clock) turnTo(last int64) bool {
	slots, next := int64(len(c.wheel)), c.turn+1
	stop := last
	if len(c.late) > 0 {
		first := c.slot(c.late[0].at)
		if c.held == 0 {
			next = max(next, first)
		}
		stop = min(stop, first-slots+1) // there the first late event enters the wheel
	} else if c.held == 0 {
		return false
	}
	for ; next < stop && c.wheel[next&(slots-1)] == 0; next++ {
	}
	if next > last {
		return false
	}
	c.turn = next
	for len(c.late) > 0 && c.slot(c.late[0].at) < c.turn+slots {
		c.insert(c.late.pop())
	}
	return true
}

// eventHeap is a 4-ary heap in order of (at, seq).
type eventHeap []event

func (h *eventHeap) push(e event) {
	list := append(*h, e)
	*h = list
	i := len(list) - 1
	for i > 0 {
		parent := (i - 1) / 4
		if !e.before(&list[parent]) {
			break
		}
		list[i] = list[parent]
		i = parent
	}
	list[i] = e
}

// pop removes the earliest event. The heap must not be empty.
func (h *eventHeap) pop() event {
	list := *h
	first, last := list[0], len(list)-1
	e := list[last]
	list[last] = event{}
	list = list[:last]
	*h = list
	if last == 0 {
		return first
	}
	i := 0
	for {
		least := -1
		for child := 4*i + 1; child <= 4*i+4 && child < last; child++ {
			if least < 0 || list[child].before(&list[least]) {
				least = child
			}
		}
		if least < 0 || !list[least].before(&e) {
			break
		}
		list[i] = list[least]
		i = least
	}
	list[i] = e
	return first
}
