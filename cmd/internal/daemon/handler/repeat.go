package handler

import (
	"cmp"
	"slices"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
)

// This file repeats the runs for member events that have failed during a doubtful view. The end of
// a doubt is not an event, so their scripts would otherwise keep an old list of members.

// doubtInterval is how often the view is examined while runs wait for the end of a doubt.
const doubtInterval = 500 * time.Millisecond

// postponed holds the events for which a handler must run again, oldest first. It has each member
// at most once for each type of event.
type postponed []eventbus.Event

// without returns p without the members of e in events of the same type.
func (p postponed) without(e eventbus.Event) postponed {
	if len(p) == 0 {
		return nil
	}
	names := make(map[string]bool, len(e.Members))
	for _, m := range e.Members {
		names[m.Name] = true
	}
	for i := range p {
		if p[i].Type == e.Type {
			p[i].Members = slices.DeleteFunc(p[i].Members, func(m *eventbus.Member) bool { return names[m.Name] })
		}
	}
	return slices.DeleteFunc(p, func(e eventbus.Event) bool { return len(e.Members) == 0 })
}

// NoteRefusal reports that a client was refused a list of members because the view is doubtful. Any
// running script may be that client. Those that run for a member event and then fail are repeated
// once when the doubt has ended. It has no effect on Handlers from [New].
func (h *Handlers) NoteRefusal() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, q := range h.queues {
		for _, j := range q.begun {
			j.refused = true
		}
	}
}

// planRepeat is called after each run for a member event. The run replaces earlier failed ones for
// the same type of event and the same members.
func (h *Handlers) planRepeat(j *job, failed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	q, e := j.queue, j.event
	repeat := failed && j.refused && h.view != nil && !h.closed && slices.Contains(h.queues, q)
	if repeat || !failed {
		q.postponed = q.postponed.without(e)
	}
	if !repeat {
		return
	}
	e.Members = slices.Clone(e.Members) // other handlers share the slice
	q.postponed = append(q.postponed, e)
	h.log.Printf(journal.Info, component, "Script '%s' failed while the view was doubtful; it will run again once the view recovers, if the event still applies", q.handler.Script)
	if h.doubtTimer == nil {
		h.doubtTimer = time.AfterFunc(doubtInterval, h.repeatAfterDoubt)
	}
}

// repeatAfterDoubt queues the postponed runs, or waits for another doubtInterval.
func (h *Handlers) repeatAfterDoubt() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return
	}
	view := h.view()
	if view.Quality != agent.ViewJoined {
		h.doubtTimer.Reset(doubtInterval)
		return
	}
	h.doubtTimer = nil
	for _, q := range h.queues {
		for _, e := range q.postponed {
			e.Members = stillTrue(e, view.View)
			if len(e.Members) > 0 {
				h.log.Printf(journal.Info, component, "Script '%s' is running again for %v: the view is no longer doubtful", q.handler.Script, e.Type)
				h.enqueue(q, h.arrive(e), nil)
			}
		}
		q.postponed = nil
	}
	h.dispatch()
}

// stillTrue returns the current state of those members of e that are present after a join or an
// update, or absent after any other event. A script must not act on the failure of a member that
// is back.
func stillTrue(e eventbus.Event, view *agent.View) (members []*eventbus.Member) {
	wantPresent := e.Type == eventbus.MemberJoin || e.Type == eventbus.MemberUpdate
	for _, m := range e.Members {
		current := membership.FindMember(view, m.Name)
		if membership.IsPresent(current) == wantPresent {
			members = append(members, cmp.Or(current, m))
		}
	}
	return members
}
