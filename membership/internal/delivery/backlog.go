package delivery

import (
	"serf/eventbus"
	"serf/membership/internal/env"
)

// backlog decides which user events from before its start a member delivers:
//
//	none          by default, and after a Join that ignores old events
//	all missed    with the snapshot of a previous run
//	the last 512  otherwise after a Join with replay, as with HashiCorp Serf
//
// The ages of events show which these are. Events without an age, and gossip, are judged by the
// Lamport clock of the first peer instead.
type backlog struct {
	resumed   bool // the snapshot shows that this member was part of a cluster before
	announced bool // see Config.IgnoreMissed
	joined    bool // a Join has succeeded
	replayed  bool // old events are delivered
	declined  bool // a Join has ignored them
}

func newBacklog(cfg *env.Settings, user *eventbus.UserEvents) backlog {
	r := cfg.Recovered
	b := backlog{
		resumed:   r != nil && (len(r.Alive) > 1 || len(r.Failed) > 0 || r.EventClock > 0 || r.EventsBefore > 0),
		announced: cfg.IgnoreMissed,
	}
	if !cfg.IgnoreMissed && (b.resumed || cfg.ReplayMissed) {
		b.request(user)
	}
	return b
}

// request handles the push/pull of a Join with replay. Another member may have found this one
// first. The result has the events that were ignored then.
func (b *backlog) request(user *eventbus.UserEvents) []eventbus.Event {
	found := !b.replayed && !b.declined
	if b.replayed = true; b.resumed {
		user.SetReplay(eventbus.ReplayAll)
		return nil
	}
	if user.SetReplay(eventbus.ReplaySlots); found {
		return user.ReplayIgnored()
	}
	return nil
}

// decline handles the push/pull of a Join that ignores old events. clock is that of the peer, and
// first reports that it is the first one. The announced Join belongs to the start, however long it
// takes. For any other, events since the start are old, too.
func (b *backlog) decline(user *eventbus.UserEvents, clock uint64, first bool) {
	b.replayed, b.declined = false, true
	user.SetReplay(0)
	if b.announced && (first || !b.joined) {
		user.IgnoreBefore(clock)
	} else {
		user.IgnoreSoFar(clock)
	}
}

// onFirstContact handles the first push/pull, unless decline does. certain reports that the peer
// sends ages, or that this member has only just started. Otherwise its events may be new.
func (b *backlog) onFirstContact(user *eventbus.UserEvents, clock uint64, certain bool) {
	switch {
	case b.announced && !b.replayed:
		b.decline(user, clock, true)
	case b.resumed: // the snapshot says which events are finished
		user.IgnoreBefore(user.MinTime()) // this peer sends those that it has now
	case certain && !b.replayed:
		user.IgnoreBefore(clock)
	default:
		user.IgnoreBefore(clock - min(clock, eventbus.ReplaySlots))
	}
}
