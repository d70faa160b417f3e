package eventbus

import (
	"slices"
	"sort"
	"time"

	"serf/broadcast"
)

// ReorderMax is the maximum number of events in a ReorderBuffer.
const ReorderMax = 1024

// ReorderBuffer delivers user events in the order of their Lamport times, although gossip delivers
// them in any order: an event waits for a limited time until all earlier ones have arrived. An
// event that arrives after later ones were delivered is delivered immediately.
//
// Several senders may use the same Lamport time, so that one event does not prove that its time is
// complete. An event therefore also waits for its Predecessor.
//
// It is a state machine. After Push, Advance, SetBack and HandleDeadline, call Next until it
// returns false. It is not safe for concurrent use.
//
// Invariants: waiting is sorted by Lamport time and arrival, and has at most ReorderMax
// events. The first one waits for an earlier time or its predecessor.
type ReorderBuffer struct {
	timeout time.Duration
	next    uint64 // all earlier times were delivered or given up
	waiting []*waitingEvent
	full    uint64
	out     broadcast.FIFO[Event]
}

type waitingEvent struct {
	Event
	after    Predecessor // zero if it has arrived
	deadline time.Time
}

// NewReorderBuffer returns a ReorderBuffer in which an event waits for at most timeout. With 0,
// events are delivered immediately.
func NewReorderBuffer(timeout time.Duration) *ReorderBuffer { return &ReorderBuffer{timeout: timeout} }

// PushAfter adds an event. after is its predecessor, or zero if the event need not wait for one.
//
// A member sends "stop" at time 1 and "start" at time 2. Another member has also used time 1, so
// the receiver sees no gap when "start" comes first. Only the predecessor makes it wait for "stop".
func (r *ReorderBuffer) PushAfter(now time.Time, e Event, after Predecessor) {
	inOrder := len(r.waiting) == 0 && e.LTime <= r.next && after == (Predecessor{})
	if r.timeout == 0 || inOrder {
		r.deliver(e)
		return
	}
	key := e.Key()
	for _, w := range r.waiting {
		if w.after.is(key) {
			w.after = Predecessor{}
		}
	}
	at := sort.Search(len(r.waiting), func(i int) bool { return r.waiting[i].LTime >= e.LTime+1 })
	r.waiting = slices.Insert(r.waiting, at, &waitingEvent{e, after, now.Add(r.timeout)})
	r.deliverReady()
	if len(r.waiting) > ReorderMax {
		// During a burst behind a lost event, the order is given up rather than an event.
		r.full++
		r.deliverFirst(1)
	}
}

// Advance reports that no more events before ltime will arrive.
//
// After a join that ignores old events, new events would otherwise wait for them until the timeout.
func (r *ReorderBuffer) Advance(ltime uint64) {
	if ltime <= r.next {
		return
	}
	n := 0
	for n < len(r.waiting) && r.waiting[n].LTime < ltime {
		n++
	}
	r.deliverFirst(n)
	r.next = max(r.next, ltime)
	r.deliverReady()
}

// SetBack delivers all waiting events and continues at ltime, which may be earlier than before.
func (r *ReorderBuffer) SetBack(ltime uint64) {
	r.deliverFirst(len(r.waiting))
	r.next = ltime
}

// HandleDeadline delivers the events whose timeout has expired, and all before them. It reports
// whether there were any, which means that an earlier event is missing.
//
// One event that is lost for good must not block all later events.
func (r *ReorderBuffer) HandleDeadline(now time.Time) (missing bool) {
	n := 0
	for i, w := range r.waiting {
		if !now.Before(w.deadline) {
			n = i + 1
		}
	}
	r.deliverFirst(n)
	return n > 0
}

// NextDeadline returns when to call HandleDeadline, or the zero time if no event is waiting.
func (r *ReorderBuffer) NextDeadline() (at time.Time) {
	for _, w := range r.waiting {
		if at.IsZero() || w.deadline.Before(at) {
			at = w.deadline
		}
	}
	return at
}

// Next removes and returns the next event to deliver. It returns false if there is none.
func (r *ReorderBuffer) Next() (Event, bool) { return r.out.Next() }

// Full returns how many events were delivered too early because ReorderMax was reached.
func (r *ReorderBuffer) Full() uint64 { return r.full }

// deliverFirst delivers the first n waiting events, and those that then have no more gap before
// them.
func (r *ReorderBuffer) deliverFirst(n int) {
	for _, w := range r.waiting[:n] {
		r.deliver(w.Event)
	}
	r.waiting = slices.Delete(r.waiting, 0, n)
	r.deliverReady()
}

// deliverReady delivers the waiting events without a gap before them.
func (r *ReorderBuffer) deliverReady() {
	n := 0
	for ; n < len(r.waiting) && r.waiting[n].LTime <= r.next && r.waiting[n].after == (Predecessor{}); n++ {
		r.deliver(r.waiting[n].Event)
	}
	r.waiting = slices.Delete(r.waiting, 0, n)
}

func (r *ReorderBuffer) deliver(e Event) {
	r.out.Push(e)
	r.next = max(r.next, e.LTime+1)
}
