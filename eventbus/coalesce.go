package eventbus

import (
	"net/netip"
	"slices"
	"time"

	"serf/broadcast"
)

// windowChangesMax is the number of changes after which a Coalescer flushes early. It is more than
// the number of members of a large cluster.
const windowChangesMax = 65536

// Coalescer reduces bursts of member events: it collects the events of a time window and delivers
// the last one of each member, grouped by type. It omits an event that repeats the last delivered
// event of the member. If a member failed and returned within the window, the Coalescer delivers
// MemberUpdate.
//
// A join or a departure that still holds at the end of the window is delivered, too, before the
// last event. An application that keeps a list of members would otherwise miss a member that joins
// and changes its tags, or keep one that fails and is pruned. A member that ends the window at
// another address first departs at the address that the application knows, and then joins.
//
// A Coalescer is a state machine. After Push and HandleDeadline, call Next until it returns false.
// It is not safe for concurrent use.
//
// Invariants: the counts of runs add up to len(members); repeated is 0 only if each member changed
// at most once in this window.
type Coalescer struct {
	window   window
	members  []*Member // one for each change in this window, oldest first
	runs     []run     // the types of these changes
	repeated int       // changes of members with an earlier event, and MemberReap
	out      broadcast.FIFO[Event]
}

// run is a number of consecutive changes of the same kind.
type run struct {
	count     int
	typ, last EventType
}

// Change is an event of one member. The caller also provides the previous event, so that the
// Coalescer does not have to store all members.
type Change struct {
	Member *Member // after the event
	Type   EventType
	Last   EventType // the member's previous event, or NoEvent after it was added
	Before *Member   // before the event; nil if tags and address are unchanged or not known
}

// isMove reports whether the address has changed without a departure.
func (c *Change) isMove() bool {
	return c.Type == MemberUpdate && c.Before != nil && c.Before.Addr != c.Member.Addr
}

// NewCoalescer returns a Coalescer. A window ends after period, or after quiescent without a new
// event. If one of them is not positive, all events are delivered immediately.
func NewCoalescer(period, quiescent time.Duration) *Coalescer {
	return &Coalescer{window: window{period: period, quiescent: quiescent}}
}

// Push adds a change.
func (c *Coalescer) Push(now time.Time, change Change) {
	if change.isMove() {
		// The host of this agent has got a new address. Its own scripts need the events that those
		// of all other members get, or their lists would keep the old address.
		failed := *change.Before
		failed.Status = StatusFailed
		c.push(now, Change{Member: &failed, Type: MemberFailed, Last: change.Last})
		c.push(now, Change{Member: change.Member, Type: MemberJoin, Last: MemberFailed})
		change.Last = MemberJoin
	}
	c.push(now, change)
}

func (c *Coalescer) push(now time.Time, change Change) {
	if !c.window.enabled() {
		c.out.Push(Event{Type: change.Type, Members: []*Member{change.Member}})
		return
	}
	c.window.extend(now)
	c.add(change)
	if change.Last != NoEvent || change.Type == MemberReap {
		c.repeated++
	}
	if len(c.members) >= windowChangesMax {
		c.Flush()
	}
}

func (c *Coalescer) add(change Change) {
	c.members = append(c.members, change.Member)
	if i := len(c.runs) - 1; i >= 0 && c.runs[i].typ == change.Type && c.runs[i].last == change.Last {
		c.runs[i].count++
		return
	}
	c.runs = append(c.runs, run{1, change.Type, change.Last})
}

// changes iterates over the changes of this window, oldest first.
func (c *Coalescer) changes(yield func(Change) bool) {
	members := c.members
	for _, r := range c.runs {
		for _, m := range members[:r.count] {
			if !yield(Change{Member: m, Type: r.typ, Last: r.last}) {
				return
			}
		}
		members = members[r.count:]
	}
}

// NextDeadline returns when to call HandleDeadline, or the zero time if no window is open.
func (c *Coalescer) NextDeadline() time.Time { return c.window.deadline() }

// HandleDeadline flushes if the window has ended.
func (c *Coalescer) HandleDeadline(now time.Time) {
	if c.window.ended(now) {
		c.Flush()
	}
}

// Flush ends the window immediately, for example at shutdown. Events are sorted by EventType, and
// the members of each event by their first change. Some departures come first, in events of their
// own: those that a later event hides, and those at the IP address of a member that joins.
func (c *Coalescer) Flush() {
	var first, groups eventGroups
	for o := range c.outcomes {
		// typ is the event that is delivered for the last change. The tests below add the events
		// that it would hide. The order of delivery is decided after the loop, not by their order.
		typ := o.Type
		if typ == MemberJoin && typ == o.Last {
			// The member has failed and returned within the window. A client that has read the list
			// meanwhile would keep it as failed. A second join would add it twice to a script's list.
			typ = MemberUpdate
		}
		if typ == o.Last && typ != MemberUpdate {
			continue
		}
		if o.hasMoved() {
			// A container has restarted at a new address. A script that handles only joins and
			// departures would keep the dead one.
			first.add(o.departure.Type, o.departure.Member)
		}
		if o.hidesJoin() || (o.hasMoved() && typ == MemberUpdate) {
			groups.add(MemberJoin, o.Member)
		}
		if o.failed != nil && o.hides(MemberFailed) {
			first.add(MemberFailed, o.failed)
		}
		// After a failure, scripts have already removed the member. At its prune, they would remove
		// its address again, which a new member may have by now.
		if o.left != nil && o.hides(MemberLeave) && o.Last != MemberFailed {
			first.add(MemberLeave, o.left)
		}
		groups.add(typ, o.Member)
	}
	groups.moveReplacedTo(&first)
	// first has only these two types. A failure precedes a leave, as for a member that fails and is
	// then forced to leave. The other events follow in the order of the values of EventType.
	c.deliver(MemberFailed, first[MemberFailed])
	c.deliver(MemberLeave, first[MemberLeave])
	for t, members := range groups {
		c.deliver(EventType(t), members)
	}
	c.members, c.runs, c.repeated = nil, nil, 0
	c.window.close()
}

// eventGroups holds the members of the events that a window delivers.
type eventGroups [eventTypes][]*Member

func (b *eventGroups) add(typ EventType, m *Member) { b[typ] = append(b[typ], m) }

// moveReplacedTo moves the departures at the IP address of a member that joins to first. The ports
// do not matter, because scripts do not get them.
//
// Containers reuse an address within a second, and a departure after the join would remove that
// address from a script's list. Other departures stay after the joins, so that the list is not
// empty in between.
func (b *eventGroups) moveReplacedTo(first *eventGroups) {
	if len(b[MemberLeave])+len(b[MemberFailed]) == 0 {
		return
	}
	isTaken := make(map[netip.Addr]bool, len(b[MemberJoin]))
	for _, m := range b[MemberJoin] {
		isTaken[m.Addr.Addr()] = m.Addr.IsValid()
	}
	for _, typ := range []EventType{MemberLeave, MemberFailed} {
		departed := b[typ]
		b[typ] = nil
		for _, m := range departed {
			if isTaken[m.Addr.Addr()] {
				first.add(typ, m)
			} else {
				b.add(typ, m)
			}
		}
	}
}

func (c *Coalescer) deliver(typ EventType, members []*Member) {
	if len(members) > 0 {
		c.out.Push(Event{Type: typ, Members: members})
	}
}

// outcome sums up the changes of one member in a window.
type outcome struct {
	Change // has the Last of the first change, and the Type and Member of the last

	joined       bool    // it has joined, and has not departed since
	failed, left *Member // after these departures; nil if it has joined since
	departure    Change  // the first one; its Member is nil if there is none
}

// add applies the next change of the member.
func (o *outcome) add(change Change) {
	o.Type, o.Member = change.Type, change.Member
	switch change.Type {
	case MemberJoin:
		o.joined, o.failed, o.left = true, nil, nil
	case MemberFailed:
		o.joined, o.failed = false, change.Member
	case MemberLeave:
		o.joined, o.left = false, change.Member
	}
	if o.departure.Member == nil && (change.Type == MemberFailed || change.Type == MemberLeave) {
		o.departure = change
	}
}

// hasMoved reports whether the member was present before the window, at another address.
func (o *outcome) hasMoved() bool {
	wasPresent := o.Last == MemberJoin || o.Last == MemberUpdate
	return wasPresent && o.departure.Member != nil && o.departure.Member.Addr != o.Member.Addr
}

// hides reports whether typ is neither the last event in the window nor the last one before it.
func (o *outcome) hides(typ EventType) bool { return typ != o.Type && typ != o.Last }

// hidesJoin reports whether an update follows the join of a member that was absent before the
// window.
func (o *outcome) hidesJoin() bool { return o.joined && o.hides(MemberJoin) && o.Last != MemberUpdate }

// outcomes iterates over the members of this window, in the order of their first changes.
//
// Handlers run at most once for a member that flaps.
func (c *Coalescer) outcomes(yield func(outcome) bool) {
	if c.repeated == 0 {
		// The first window of a member that joins a large cluster needs no copy of its changes.
		c.changes(func(change Change) bool { return yield(outcome{Change: change}) })
		return
	}
	positions := make(map[string]int, len(c.members))
	merged := make([]outcome, 0, len(c.members))
	for change := range c.changes {
		i, found := positions[change.Member.Name]
		if !found {
			i = len(merged)
			positions[change.Member.Name] = i
			merged = append(merged, outcome{Change: change})
		}
		merged[i].add(change)
	}
	slices.Values(merged)(yield)
}

// Next removes and returns the next event to deliver. It returns false if there is none.
func (c *Coalescer) Next() (Event, bool) { return c.out.Next() }

// window is the time during which a coalescer collects events. It starts with the first event, and
// ends after period, or after quiescent without a new event, whichever is first.
type window struct {
	period, quiescent       time.Duration
	periodEnd, quiescentEnd time.Time // zero if no window is open
}

func (w *window) enabled() bool { return w.period > 0 && w.quiescent > 0 }

// extend opens the window or restarts its quiescent time, because of a new event.
//
// The period is not extended, or a steady flow of events would never be delivered.
func (w *window) extend(now time.Time) {
	if w.periodEnd.IsZero() {
		w.periodEnd = now.Add(w.period)
	}
	w.quiescentEnd = now.Add(w.quiescent)
}

// deadline returns the end of the window, or the zero time if none is open.
func (w *window) deadline() time.Time {
	if w.quiescentEnd.Before(w.periodEnd) {
		return w.quiescentEnd
	}
	return w.periodEnd
}

func (w *window) ended(now time.Time) bool {
	at := w.deadline()
	return !at.IsZero() && !now.Before(at)
}

func (w *window) close() { w.periodEnd, w.quiescentEnd = time.Time{}, time.Time{} }
