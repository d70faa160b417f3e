package eventbus

import (
	"maps"
	"time"

	"serf/broadcast"
)

// windowChangesMax is the number of changes after which a Coalescer flushes early. It is more than
// the number of members of a large cluster.
const windowChangesMax = 65536

// Coalescer reduces bursts of member events: it collects the events of a time window and delivers
// only the last one of each member, grouped by type. It omits an event that repeats the last
// delivered event of the member. If a member failed and returned within the window with other tags
// or another address, the Coalescer delivers MemberUpdate.
//
// A Coalescer is a state machine. After Push and HandleDeadline, call Next until it returns false.
// It is not safe for concurrent use.
//
// Invariants: the counts of runs add up to len(members); repeated is 0 only if each member changed
// at most once in this window.
type Coalescer struct {
	window   window
	members  []*Member          // one for each change in this window, oldest first
	runs     []run              // the types of these changes
	repeated int                // changes of members with an earlier event, and MemberReap
	altered  map[string]*Member // by name: members before their first change of tags or address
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

// alters reports whether the change affects the tags or the address.
func (c *Change) alters() bool { return c.Before != nil && !c.Before.sameTagsAndAddr(c.Member) }

func (m *Member) sameTagsAndAddr(other *Member) bool {
	return m.Addr == other.Addr && maps.Equal(m.Tags, other.Tags)
}

// NewCoalescer returns a Coalescer. A window ends after period, or after quiescent without a new
// event. If one of them is not positive, all events are delivered immediately.
func NewCoalescer(period, quiescent time.Duration) *Coalescer {
	return &Coalescer{window: window{period: period, quiescent: quiescent}}
}

// Push adds a change.
func (c *Coalescer) Push(now time.Time, change Change) {
	if !c.window.enabled() {
		c.out.Push(Event{Type: change.Type, Members: []*Member{change.Member}})
		return
	}
	c.window.extend(now)
	c.add(change)
	if change.Last != NoEvent || change.Type == MemberReap {
		c.repeated++
	}
	if change.alters() {
		c.noteAltered(change.Before)
	}
	if len(c.members) >= windowChangesMax {
		c.Flush()
	}
}

// noteAltered stores the state of a member before its first change of tags or address in this
// window.
//
// A member may fail and return with new tags within one window. Its two events cancel out, so only
// this state shows Flush that handlers need an update.
func (c *Coalescer) noteAltered(before *Member) {
	if c.altered == nil {
		c.altered = make(map[string]*Member)
	}
	if c.altered[before.Name] == nil {
		c.altered[before.Name] = before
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
// the members of each event by their first change.
func (c *Coalescer) Flush() {
	if c.repeated > 0 {
		c.merge()
	}
	var groups [eventTypes][]*Member
	for change := range c.changes {
		typ := change.Type
		if typ == MemberJoin && typ == change.Last {
			// The member has failed and returned within the window. Handlers see neither event, but
			// must learn of a new address or new tags.
			before := c.altered[change.Member.Name]
			if before != nil && !before.sameTagsAndAddr(change.Member) {
				typ = MemberUpdate
			}
		}
		if typ != change.Last || typ == MemberUpdate {
			groups[typ] = append(groups[typ], change.Member)
		}
	}
	for t, members := range groups {
		if len(members) > 0 {
			c.out.Push(Event{Type: EventType(t), Members: members})
		}
	}
	c.members, c.runs, c.repeated, c.altered = nil, nil, 0, nil
	c.window.close()
}

// merge replaces the changes of each member with one: it has the position and the Last of the first
// change, and the rest of the last.
//
// Handlers then run once for a member that flaps, and not at all if it ends where it began.
func (c *Coalescer) merge() {
	positions := make(map[string]int, len(c.members))
	merged := make([]Change, 0, len(c.members))
	for change := range c.changes {
		if i, found := positions[change.Member.Name]; found {
			if change.Last == NoEvent { // added again after a reap
				c.noteAltered(merged[i].Member)
			}
			merged[i].Type, merged[i].Member = change.Type, change.Member
			continue
		}
		positions[change.Member.Name] = len(merged)
		merged = append(merged, change)
	}
	c.members, c.runs = nil, nil
	for _, change := range merged {
		c.add(change)
	}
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
