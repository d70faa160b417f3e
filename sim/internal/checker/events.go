package checker

import (
	"fmt"
	"math"
	"slices"
	"time"

	"serf/eventbus"
	"serf/eventbus/lamport"
	"serf/swim"
)

// ExactlyOnceEvents checks that no application receives a user event twice, in one run of its
// member or in runs that continue from a snapshot, or an event that was not sent. Settled checks
// for missing events: only an event that was sent later in virtual time may replace another one.
// Events are identified by EventID, and the runs of a host by the number of its starts. Times of
// type int64 are nanoseconds of virtual time.
type ExactlyOnceEvents struct {
	// sent has each event of order, and also the forged ones, which no member has to receive.
	sent     map[string]*sentEvent
	order    []string            // IDs in the order of sending
	versions map[string][]string // IDs of the events that may be coalesced, by name
	delays   delays
	clocks   map[int]uint64     // the event clock, by host
	received map[delivery]int64 // when
	crashed  map[delivery]int64 // by host and run, without event: when it went down
	since    map[int]memberRun  // by host: the present run; absent if the host is down or leaving
	first    map[int]memberRun  // by host: the first of the runs that continued from a snapshot
	calm     int64              // time from which on the network is healthy; 0: it is not
	lost     map[delivery]int   // by sender and run, without event: reported as unsent
	// done is the number of events at the start of order that need no further check: all members
	// have received them, or they are excused. Only Settled advances it, and it never goes back.
	done int
}

// sentEvent is a user event and its sender.
type sentEvent struct {
	name    string
	at      int64
	left    time.Duration // see sending
	host    int
	run     int
	ltime   uint64
	arrived bool // at another host, or there was none
	forged  bool // see noteClock
	behind  bool // another host had already passed that time
}

// never is later than any time.
const never = math.MaxInt64

// memberRun is the start of a run: its time, and the Lamport time of the first event that the
// member must receive.
type memberRun struct {
	at    int64
	ltime uint64
	run   int

	onlyNew bool
	syncAt  int64 // see SawSync; never before that
}

// EqualName is the name of the user events that differ only in their stamps.
const EqualName = "equal"

// EventID returns the name of the user event in s, with its version if it is one that may be
// coalesced.
func (s *Sight) EventID() string {
	e := s.Event
	if e.Name == EqualName {
		return fmt.Sprintf("%s@%x", e.Name, s.Stamp)
	}
	if e.Coalesce && len(e.Payload) > 0 {
		return e.Name + " " + string(e.Payload)
	}
	return e.Name
}

// delivery identifies an event that a host received during a run.
type delivery struct {
	event     string
	host, run int
}

func newExactlyOnceEvents(cfg swim.Config) *ExactlyOnceEvents {
	return &ExactlyOnceEvents{
		versions: make(map[string][]string), delays: newDelays(cfg), clocks: make(map[int]uint64),
		sent: make(map[string]*sentEvent), received: make(map[delivery]int64), crashed: make(map[delivery]int64),
		since: make(map[int]memberRun), first: make(map[int]memberRun), lost: make(map[delivery]int),
	}
}

func (*ExactlyOnceEvents) Name() string { return "exactly-once-events" }

func (c *ExactlyOnceEvents) See(s *Sight) error {
	switch s.Kind {
	case SawFault:
		c.delays.add(s.At, s.Fault)
	case SawStep:
		if s.Step > 0 {
			c.delays.steps = append(c.delays.steps, step{s.At, s.Step})
		}
	case SawClocks:
		c.noteClock(s.Host, s.Clocks.Event)
	case SawSync:
		if r, up := c.since[s.Host]; up {
			r.syncAt = int64(s.At)
			c.since[s.Host] = r
		}
		// The snapshot of a new member says that the events of its first peer are finished.
		if first := c.first[s.Host]; first.run == s.Life {
			first.ltime = max(first.ltime, s.Clocks.Event)
			c.first[s.Host] = first
		}
	case SawStart:
		c.clocks[s.Host] = s.Clocks.Event
		c.since[s.Host] = memberRun{int64(s.At), s.Clocks.Event, s.Life, s.OnlyNew, never}
		// A start without a snapshot begins a new series of runs.
		if _, continues := c.first[s.Host]; !continues || !s.Recovered {
			c.first[s.Host] = c.since[s.Host]
		}
	case SawCrash:
		c.crashed[delivery{host: s.Host, run: s.Life}] = int64(s.At)
		c.noteCrash(s.Host)
		if s.Stats != nil && c.calm > 0 {
			c.lost[delivery{host: s.Host, run: s.Life}] = int(s.Stats.EventLost)
		}
	case SawLeave:
		delete(c.since, s.Host)
	case SawCalm:
		c.calm = int64(s.At)
	case SawSend:
		// A member that is alone cannot send events to any other one.
		e, id, alone := s.Event, s.EventID(), len(c.since) < 2
		c.sent[id] = &sentEvent{name: e.Name, at: int64(s.At), host: s.Host, run: s.Life, ltime: e.LTime, arrived: alone}
		c.sent[id].left = s.At + c.delays.queued
		for host, clock := range c.clocks { //order-free: any of them decides
			if host != s.Host && clock > e.LTime {
				c.sent[id].behind = true
			}
		}
		c.order = append(c.order, id)
		if e.Coalesce {
			c.versions[e.Name] = append(c.versions[e.Name], id)
		}
	case SawForge:
		c.sent[s.Event.Name] = new(sentEvent) // may be lost
		delete(c.first, s.Host)               // its snapshot is wrong
	case SawEvent:
		if s.Event.Type == eventbus.User {
			return c.receive(delivery{s.EventID(), s.Host, s.Life}, int64(s.At))
		}
	}
	return nil
}

// noteCrash ends the run of a host. If that leaves a member alone, the host may have confirmed events
// of that member without delivering them, so the sender cannot report these as unsent.
func (c *ExactlyOnceEvents) noteCrash(host int) {
	_, wasMember := c.since[host]
	delete(c.since, host)
	if !wasMember || len(c.since) != 1 {
		return
	}
	for _, id := range c.order {
		if _, isSurvivor := c.since[c.sent[id].host]; isSurvivor {
			c.sent[id].arrived = true
		}
	}
}

// noteClock excuses the events of a host whose clock jumps because of forged times. They are then
// outside its history.
func (c *ExactlyOnceEvents) noteClock(host int, clock uint64) {
	if forgedApart(clock, c.clocks[host]) {
		for _, id := range c.order[c.done:] {
			if s := c.sent[id]; s.host == host {
				s.forged = true
			}
		}
	}
	c.clocks[host] = clock
}

// forgedApart reports whether only forged times can explain the distance of two Lamport times.
func forgedApart(a, b uint64) bool { return max(a, b)-min(a, b) > lamport.AheadMax/2 }

func (c *ExactlyOnceEvents) receive(d delivery, at int64) error {
	sent := c.sent[d.event]
	if sent == nil {
		return fmt.Errorf("n%05d received %q, which no member sent", d.host, d.event)
	}
	if c.has(d) {
		return fmt.Errorf("n%05d received %q twice in run %d", d.host, d.event, d.run)
	}
	for run := c.first[d.host].run; run > 0 && run < d.run; run++ {
		// A run may repeat an event that an earlier run delivered just before its crash.
		before, ok := c.received[delivery{d.event, d.host, run}]
		if ok && c.crashed[delivery{host: d.host, run: run}]-before > unwrittenMax {
			return fmt.Errorf("n%05d received %q in runs %d and %d", d.host, d.event, run, d.run)
		}
	}
	c.received[d] = at
	if d.host != sent.host {
		sent.arrived, sent.left = true, min(sent.left, time.Duration(at))
	}
	return nil
}

// unwrittenMax is how long before a crash a delivery may be missing in the snapshot, in
// nanoseconds.
const unwrittenMax = int64(1e9)

func (c *ExactlyOnceEvents) has(d delivery) bool {
	_, ok := c.received[d]
	return ok
}

// Settled returns an error if a member has not received an event that it must receive.
func (c *ExactlyOnceEvents) Settled(cluster Cluster, due time.Duration) error {
	for ; c.done < len(c.order); c.done++ {
		event := c.order[c.done]
		sent := c.sent[event]
		if due > 0 && sent.at > int64(due) {
			break
		}
		if sent.forged || !c.isHeld(event, sent) {
			continue
		}
		for i := range cluster.Hosts() {
			if c.misses(i, event, sent) {
				return fmt.Errorf("%s never received %q, which n%05d sent at %.3f s, or a later event with the same name",
					cluster.Host(i).Name, event, sent.host, float64(sent.at)/1e9)
			}
		}
	}
	return c.accounted()
}

// isHeld reports whether a running member has an event in memory. If all that had it have crashed
// or left since, it may be lost.
func (c *ExactlyOnceEvents) isHeld(event string, sent *sentEvent) bool {
	for host, r := range c.since { //order-free: any of them decides
		isSendingRun := host == sent.host && r.at <= sent.at
		if isSendingRun || c.has(delivery{event, host, r.run}) {
			return true
		}
	}
	return false
}

// accounted returns an error if a member that left a healthy cluster reported too few unsent
// events: fewer than those that no other host received, and that no other event can have replaced.
func (c *ExactlyOnceEvents) accounted() error {
	for sender, lost := range c.lost {
		missing := 0
		for _, event := range c.order {
			s := c.sent[event]
			isFromRun := s.host == sender.host && s.run == sender.run && s.at >= c.calm
			// Peers reject an event with a forged Lamport time, so its sender cannot count it as unsent.
			mayBeLost := s.forged || len(c.versions[s.name]) > 1
			if isFromRun && !s.arrived && !mayBeLost {
				missing++
			}
		}
		if missing > lost {
			return fmt.Errorf("n%05d accepted %d events that did not arrive anywhere, and reported %d when it left", sender.host, missing, lost)
		}
	}
	return nil
}

// misses reports whether a host has not received an event that it must receive.
//
// A member must receive all events that are sent after it has joined. Unless it delivers only new
// events, it must also receive those since its start, and with a snapshot those since its first
// run, in any of its runs. That does not hold for Lamport times before those of its snapshot.
func (c *ExactlyOnceEvents) misses(host int, event string, sent *sentEvent) bool {
	from, up := c.since[host]
	first, known := c.first[host]
	behindSnapshot := len(c.versions[sent.name]) > 1 && from.ltime > sent.ltime
	// Each case relies on the earlier ones not applying. A case either excuses the host, or sets
	// first to the earliest run whose delivery counts. If none applies, the event is from before
	// the present run, and any run since first may have had it.
	switch {
	case !up:
		return false
	case behindSnapshot && sent.at <= from.at+simultaneous:
		// A snapshot has no ages, so its events count as sent at the start. Until shortly after
		// that, the Lamport time decides which version is the last.
		return false
	case from.syncAt < sent.at && sent.behind && int64(c.delays.earliest(time.Duration(sent.at))) < from.syncAt:
		return false // a step looks like a suspension, so the event may be from before the start
	case from.syncAt < sent.at:
		// The event was sent after the member had joined.
		first = from
	case from.onlyNew:
		// The event was sent before the join, so the member may take it for an old one.
		return false
	case from.at < sent.at && from.ltime <= sent.ltime:
		// The event was sent between the start and the join.
		first = from
	case from.at < sent.at || !known || first.ltime > sent.ltime || first.at >= sent.at:
		// The event is before the Lamport time at which the member started, or is older than its
		// first run, or forged times have made its snapshot wrong.
		return false
	}
	for run := first.run; run <= from.run; run++ {
		if c.has(delivery{event, host, run}) || c.hasLater(host, run, sent) {
			return false
		}
	}
	return true
}

// simultaneous is the distance up to which the order of two events is not known, in nanoseconds.
const simultaneous = int64(500*time.Millisecond + ageRounding)

// hasLater reports whether a host has received an event that may replace sent. An earlier one can
// seem later, but not later than its delivery.
func (c *ExactlyOnceEvents) hasLater(host, run int, sent *sentEvent) bool {
	return slices.ContainsFunc(c.versions[sent.name], func(id string) bool {
		other := c.sent[id]
		seems := other.left
		if other.host == host && other.run == run {
			seems = time.Duration(other.at)
		}
		at, received := c.received[delivery{id, host, run}]
		return received && at+simultaneous >= sent.at && c.delays.latest(seems) >= time.Duration(sent.at)
	})
}
