package checker

import (
	"fmt"
	"time"

	"serf/eventbus"
	"serf/swim"
)

// delays determines how new a user event can seem to the members. Gossip carries no age, so it
// counts as sent when it is read.
type delays struct {
	gossip time.Duration // for how long an event is gossiped
	queued time.Duration // for how long a sender tries to gossip it
	absent time.Duration // the pause after which a member drops its queued gossip
	pauses []pause       // sorted by their start
}

// pause is a time in which a host keeps packets without handling them.
type pause struct{ from, to time.Duration }

func newDelays(c swim.Config) delays {
	return delays{gossip: 15 * c.GossipInterval, queued: 50 * c.GossipInterval, absent: c.GossipToTheDeadTime / 2}
}

// add notes a fault that begins.
func (d *delays) add(at time.Duration, f *Fault) {
	switch k := f.Kind; {
	case k == FaultFreeze, k == FaultDelay, k == FaultSuspend && f.Lasts <= d.absent:
		d.pauses = append(d.pauses, pause{at, at + f.Lasts})
	}
}

// latest returns the latest time at which an event can seem to have been sent.
func (d *delays) latest(sent time.Duration) time.Duration {
	latest := sent + d.gossip
	for _, p := range d.pauses {
		if p.from <= latest {
			latest = max(latest, p.to+d.gossip)
		}
	}
	return latest
}

// noOldEvents checks user events against virtual time, which no member knows. An agent that
// delivers only new events must deliver none from before its start. No agent may deliver an event
// after a later one with its name, unless the Lamport times of the two say the opposite.
//
// An agent whose wall clock is behind that of a peer cannot tell whether its own clock has stopped.
// It delivers events that are older than its start by up to that difference.
type noOldEvents struct {
	cluster Cluster
	delays  delays
	sent    map[string]*sending // by EventID
	runs    map[int]*eventRun   // by host
}

// sending describes when an event was sent.
type sending struct {
	host int
	at   time.Duration
	// left is when another host first received it. A sender that is cut off queues it for
	// delays.queued at most.
	left time.Duration
}

// eventRun is the present run of a host.
type eventRun struct {
	since  time.Duration      // no event may be older
	newest map[string]version // by name: the event that was sent last among those delivered
}

// version is a delivered event that may be coalesced.
type version struct {
	id    string
	sent  time.Duration
	ltime uint64
}

func newNoOldEvents(c Cluster, cfg swim.Config) *noOldEvents {
	return &noOldEvents{cluster: c, delays: newDelays(cfg), sent: make(map[string]*sending), runs: make(map[int]*eventRun)}
}

func (*noOldEvents) Name() string { return "no-old-events" }

func (c *noOldEvents) See(s *Sight) error {
	switch s.Kind {
	case SawFault:
		c.delays.add(s.At, s.Fault)
	case SawStart:
		c.runs[s.Host] = &eventRun{newest: make(map[string]version)}
		if s.OnlyNew {
			c.runs[s.Host].since = s.At - behind(c.cluster, s.Host)
		}
	case SawSend:
		c.sent[EventID(s.Event)] = &sending{s.Host, s.At, s.At + c.delays.queued}
	case SawEvent:
		if s.Event.Type == eventbus.User {
			return c.deliver(s.At, s.Host, s.Event)
		}
	}
	return nil
}

// behind returns how far the clock of host i is behind that of any other host.
func behind(c Cluster, i int) (d time.Duration) {
	for k := range c.Hosts() {
		d = max(d, c.Host(k).Skew-c.Host(i).Skew)
	}
	return d
}

func (c *noOldEvents) deliver(now time.Duration, host int, e *eventbus.Event) error {
	id, run := EventID(e), c.runs[host]
	s := c.sent[id]
	if s == nil { // forged
		return nil
	}
	if host != s.host {
		s.left = min(s.left, now)
	}
	sent, newest := s.at, run.newest[e.Name]
	switch {
	case c.delays.latest(sent) < run.since:
		return fmt.Errorf("n%05d received %q, which was sent %v before its start", host, id, c.cluster.Host(host).Since-sent)
	case c.delays.latest(s.left) < newest.sent && e.LTime < newest.ltime && !forgedApart(e.LTime, newest.ltime):
		return fmt.Errorf("n%05d received %q after %q, which was sent %v later", host, id, newest.id, newest.sent-sent)
	case e.Coalesce && sent >= newest.sent:
		run.newest[e.Name] = version{id, sent, e.LTime}
	}
	return nil
}
