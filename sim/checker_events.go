package sim

import (
	"fmt"

	"serf/eventbus"
)

// ExactlyOnceEvents checks that no application receives a user event twice, in one run of its
// member or in runs that continue from a snapshot, or an event that was not sent. Settled checks
// for missing events. Events are identified by their names, and the runs of a host by the number of
// its starts.
type ExactlyOnceEvents struct {
	sent     map[string]*sentEvent
	order    []string           // names in the order of sending
	received map[delivery]int64 // when
	crashed  map[delivery]int64 // by host and run, without event: when it went down
	since    map[int]memberRun  // by host: the present run; absent if the host is down or leaving
	first    map[int]memberRun  // by host: the first of the runs that continued from a snapshot
	calm     int64              // time from which on the network is healthy; 0: it is not
	lost     map[delivery]int   // by sender and run, without event: reported as unsent
	done     int                // number of events in order that all members have received
}

// sentEvent is a user event and its sender.
type sentEvent struct {
	at      int64
	host    int
	run     int
	ltime   uint64
	arrived bool // at another host, or there was none
}

// memberRun is the start of a run: its time, and the Lamport time of the first event that the
// member must receive.
type memberRun struct {
	at    int64
	ltime uint64
	run   int
}

// delivery identifies an event that a host received during a run.
type delivery struct {
	event     string
	host, run int
}

func newExactlyOnceEvents() *ExactlyOnceEvents {
	return &ExactlyOnceEvents{
		sent: make(map[string]*sentEvent), received: make(map[delivery]int64), crashed: make(map[delivery]int64),
		since: make(map[int]memberRun), first: make(map[int]memberRun), lost: make(map[delivery]int),
	}
}

func (*ExactlyOnceEvents) Name() string { return "exactly-once-events" }

func (c *ExactlyOnceEvents) See(s *Sight) error {
	switch s.Kind {
	case SawStart:
		c.since[s.Host] = memberRun{int64(s.At), s.Clocks.Event, s.Life}
		if _, continues := c.first[s.Host]; !continues || !s.Recovered {
			c.first[s.Host] = c.since[s.Host]
		}
	case SawCrash:
		c.crashed[delivery{host: s.Host, run: s.Life}] = int64(s.At)
		delete(c.since, s.Host)
		if s.Stats != nil && c.calm > 0 {
			c.lost[delivery{host: s.Host, run: s.Life}] = int(s.Stats.EventLost)
		}
	case SawLeave:
		delete(c.since, s.Host)
	case SawCalm:
		c.calm = int64(s.At)
	case SawSend:
		// A member that is alone cannot send events to any other one.
		alone := len(c.since) < 2
		c.sent[s.Event.Name] = &sentEvent{at: int64(s.At), host: s.Host, run: s.Life, ltime: s.Event.LTime, arrived: alone}
		c.order = append(c.order, s.Event.Name)
	case SawForge:
		c.sent[s.Event.Name] = new(sentEvent) // may be lost
		delete(c.first, s.Host)               // its snapshot is wrong
	case SawEvent:
		if s.Event.Type == eventbus.User {
			return c.receive(delivery{s.Event.Name, s.Host, s.Life}, int64(s.At))
		}
	}
	return nil
}

func (c *ExactlyOnceEvents) receive(d delivery, at int64) error {
	sent := c.sent[d.event]
	if sent == nil {
		return fmt.Errorf("n%05d received %q, which no member sent", d.host, d.event)
	}
	if c.has(d) {
		return fmt.Errorf("n%05d received %q twice in run %d", d.host, d.event, d.run)
	}
	for run := c.first[d.host].run; run > 0 && run < d.run; run++ {
		before, ok := c.received[delivery{d.event, d.host, run}]
		if ok && c.crashed[delivery{host: d.host, run: run}]-before > unwrittenMax {
			return fmt.Errorf("n%05d received %q in the runs %d and %d", d.host, d.event, run, d.run)
		}
	}
	c.received[d] = at
	sent.arrived = sent.arrived || d.host != sent.host
	return nil
}

// unwrittenMax is how long before a crash a delivery may be missing in the snapshot, in
// nanoseconds.
const unwrittenMax = int64(1e9)

func (c *ExactlyOnceEvents) has(d delivery) bool {
	_, ok := c.received[d]
	return ok
}

// Settled returns an error if a member has not received an event that it must receive. Events of a
// sender that has crashed or left since may be lost.
func (c *ExactlyOnceEvents) Settled(w *World) error {
	for ; c.done < len(c.order); c.done++ {
		event := c.order[c.done]
		sent := c.sent[event]
		if from, up := c.since[sent.host]; !up || from.at > sent.at {
			continue
		}
		for i := range w.hosts {
			if c.misses(i, event, sent) {
				return fmt.Errorf("%s never received %q, which n%05d sent at %.3f s", w.hosts[i].name, event, sent.host, float64(sent.at)/1e9)
			}
		}
	}
	return c.accounted()
}

// accounted returns an error if a member that left a healthy cluster reported too few unsent
// events: fewer than those that no other host received.
func (c *ExactlyOnceEvents) accounted() error {
	for sender, lost := range c.lost {
		missing := 0
		for _, event := range c.order {
			if s := c.sent[event]; s.host == sender.host && s.run == sender.run && s.at >= c.calm && !s.arrived {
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
// A member must receive events that are sent during its run, unless their Lamport time is before
// that of its snapshot. A restarted sender without a snapshot uses such times until it has joined.
// A member with a snapshot must also receive the events that were sent since its first run, in any
// of its runs.
func (c *ExactlyOnceEvents) misses(host int, event string, sent *sentEvent) bool {
	from, up := c.since[host]
	if !up {
		return false
	}
	if from.at < sent.at {
		return from.ltime <= sent.ltime && !c.has(delivery{event, host, from.run})
	}
	first, known := c.first[host]
	if !known || first.ltime > sent.ltime || first.at >= sent.at {
		return false
	}
	for run := first.run; run <= from.run; run++ {
		if c.has(delivery{event, host, run}) {
			return false
		}
	}
	return true
}
