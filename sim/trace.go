package sim

import (
	"slices"

	"serf/eventbus"
	"serf/swim"
)

// Change is one line of a trace: the state of a member in the table of an observer has changed, or
// something happened to hosts. In the second case, Event is set instead of the fields below it.
type Change struct {
	// At is the virtual time in seconds.
	At float64 `json:"at"`
	// Event is what happened to Hosts: "start", "crash", "leave", "suspend", "resume", "fault",
	// "partition" (World.Partition) or "heal". The trace of a scenario closes with "end", which has
	// no hosts. Fault describes the fault.
	Event string   `json:"event,omitempty"`
	Hosts []string `json:"hosts,omitempty"`
	Fault string   `json:"fault,omitempty"`
	// For is how many seconds the fault impairs hosts that stay up. It is 0 for other faults.
	For float64 `json:"for,omitempty"`

	// Observer is the member whose table changed, and Member the one that it is about.
	Observer string `json:"observer,omitempty"`
	Member   string `json:"member,omitempty"`
	// Old and New are "unknown", "alive", "suspect", "leaving", "left" or "failed".
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`
	// Incarnation is that of the new state, or of the old one if the member was removed.
	Incarnation uint32 `json:"incarnation,omitempty"`
	// Cause is the reason for the change, such as "probe failed" or "dead message, verified".
	Cause string `json:"cause,omitempty"`
	// Path has the members through which the information came, from its origin to the observer.
	Path []string `json:"path,omitempty"`
}

// tracer reports all changes in the member tables. Its memory grows with the number of changes.
//
// For each input of a member, the driver calls it in this order:
//
//   - message, state, reply or deadline notes an input of that kind, before the member handles it.
//   - notice notes what the member has found out.
//   - see notes each changed entry, and emits the changes at SawChanged.
//   - endInput forgets the findings, which must not explain the changes of a later input.
type tracer struct {
	world   *World
	emit    func(*Change)
	entries []map[int]*tableEntry // by observer and member
	changed []entryKey            // by the current input
	// last is the latest change of an entry. It has the time and the input for all of changed.
	last    Sight
	subject int                    // the member that the last message was about, or -1
	origins map[receivedState]*hop // how each state reached its observer

	withFindings []*tableEntry // of the current input
	compared     []source      // by observer: the comparison that its next deadline merges, if any
	merging      source        // the comparison that the last deadline has merged, if any
}

// tableEntry is the state of a member in the table of an observer.
type tableEntry struct {
	status   eventbus.Status
	detector Known
	shown    string // in the last Change
	grounds
}

type entryKey struct{ observer, member int }

// receivedState is a state that an observer has received.
type receivedState struct {
	entryKey
	state       string
	incarnation uint32
}

// hop is the last step on the path of a state.
type hop struct {
	host int
	from *hop
}

// Trace calls emit with each change in the member tables, in the order of time. It does not
// influence the simulation. If hosts are already running, the trace begins with their next changes.
func (w *World) Trace(emit func(*Change)) {
	w.watch.tracer = &tracer{
		world: w, emit: emit, entries: make([]map[int]*tableEntry, cap(w.hosts)),
		origins: make(map[receivedState]*hop), compared: make([]source, cap(w.hosts)),
	}
	for i := range w.hosts {
		if h := &w.hosts[i]; h.up {
			w.watch.tracer.adopt(h)
		}
	}
}

// adopt copies the table of a host that was started before the trace.
func (t *tracer) adopt(h *host) {
	t.entries[h.index] = make(map[int]*tableEntry)
	for _, m := range h.cluster.View().Members {
		key := entryKey{h.index, t.world.byName[m.Name]}
		e := t.entry(key.observer, key.member)
		e.status = m.Status
		if state, there := h.cluster.Detected(m.Name); there {
			e.detector = known(&state)
		}
		e.shown = e.state()
		t.origins[receivedState{key, e.shown, e.detector.Incarnation}] = &hop{host: h.index}
	}
	h.look() // the next input is compared with this table
}

func (t *tracer) see(s *Sight) {
	switch s.Kind {
	case SawRecord:
		t.entry(s.Host, s.Member).detector = s.Is
		t.note(s)
	case SawStatus:
		t.entry(s.Host, s.Member).status = s.StatusIs
		t.note(s)
	case SawChanged:
		t.report()
	case SawStart:
		t.entries[s.Host], t.compared[s.Host] = make(map[int]*tableEntry), source{}
		t.event(s, "start", s.Host)
	case SawCrash:
		t.event(s, "crash", s.Host)
	case SawLeave:
		t.event(s, "leave", s.Host)
	case SawSuspend:
		t.event(s, "suspend", s.Host)
	case SawResume:
		t.event(s, "resume", s.Host)
	case SawFault:
		t.event(s, "fault", s.Fault.Hosts...)
	}
}

func (t *tracer) event(s *Sight, what string, hosts ...int) {
	c := Change{At: s.At.Seconds(), Event: what}
	for _, i := range hosts {
		c.Hosts = append(c.Hosts, t.world.Name(i))
	}
	if s.Kind == SawFault {
		c.Fault, c.For = s.Fault.describe(t.world.Name), s.Fault.impairment().Seconds()
	}
	t.emit(&c)
}

// traceEvent adds an event that the checkers do not need to the trace, if there is one.
func (w *World) traceEvent(what string, hosts []int) {
	if t := w.watch.tracer; t != nil && len(hosts) > 0 {
		t.event(&Sight{At: w.Now()}, what, hosts...)
	}
}

func (t *tracer) entry(observer, member int) *tableEntry {
	of := t.entries[observer]
	if of[member] == nil {
		of[member] = &tableEntry{shown: stateUnknown}
	}
	return of[member]
}

// note records that the current input has changed an entry. One input can change both its detector
// state and its status.
func (t *tracer) note(s *Sight) {
	t.last = *s
	if c := (entryKey{s.Host, s.Member}); !slices.Contains(t.changed, c) {
		t.changed = append(t.changed, c)
	}
}

// States in Change.Old and Change.New.
const (
	stateAlive   = "alive"
	stateLeft    = "left"
	stateUnknown = "unknown"
	stateSuspect = "suspect"
)

// state returns what operators see, and whether the member is suspected meanwhile.
func (b *tableEntry) state() string {
	switch {
	case b.status == eventbus.StatusNone:
		return stateUnknown
	case b.status == eventbus.StatusAlive && b.detector.There && b.detector.Status == swim.Suspect:
		return stateSuspect
	}
	return b.status.String()
}

// report emits the changes of the last input.
func (t *tracer) report() {
	for _, c := range t.changed {
		b := t.entries[c.observer][c.member]
		is := b.state()
		f := receivedState{c, is, b.detector.Incarnation}
		cause := t.cause(c, b, is)
		// This precedes the test below. A state that differs only in its incarnation is not
		// emitted, but is still a step on the path to other observers.
		if t.origins[f] == nil {
			t.origins[f] = t.hop(f, cause.from)
		}
		if is == b.shown {
			continue
		}
		t.emit(&Change{
			At: t.last.At.Seconds(), Observer: t.world.Name(c.observer), Member: t.world.Name(c.member), Old: b.shown, New: is,
			Incarnation: b.detector.Incarnation, Cause: cause.text, Path: t.path(t.origins[f]),
		})
		b.shown = is
		if is == stateAlive {
			// Earlier reports must not explain the member's next departure.
			b.grounds = grounds{}
		}
	}
	t.changed = t.changed[:0]
}

// hop returns the last step of the path on which a state has just arrived.
func (t *tracer) hop(f receivedState, from int) *hop {
	h := &hop{host: f.observer}
	if from < 0 || f.observer == f.member { // learned by itself, or about itself
		return h
	}
	sent := f
	sent.observer = from
	// The sender may have had another state: a report of a failure can make its receiver only
	// suspect the member. The first of these states that the sender has had counts. For a member
	// that is alive, only that state counts.
	for _, state := range []string{f.state, "failed", stateSuspect, stateLeft, "leaving"} {
		sent.state = state
		h.from = t.origins[sent]
		if h.from != nil {
			return h
		}
		if f.state == stateAlive {
			break
		}
	}
	h.from = &hop{host: from}
	return h
}

func (t *tracer) path(h *hop) (names []string) {
	for ; h != nil; h = h.from {
		names = append(names, t.world.Name(h.host))
	}
	slices.Reverse(names)
	return names
}
