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
	discovers bool // see Config.Discovers
	joined    bool // a Join has succeeded
	replayed  bool // old events are delivered
	declined  bool // a Join has ignored them
}

// newBacklog returns the backlog at the start. A service may have run once without a cluster, for
// example when its package was installed. That snapshot does not count as a previous run, or the
// new host would run the whole history of the cluster.
func newBacklog(cfg *env.Settings, user *eventbus.UserEvents) backlog {
	r := cfg.Recovered
	hadEvents := r != nil && (r.EventClock > 0 || r.EventsBefore > 0)
	b := backlog{
		resumed:   cfg.WasInCluster() || hadEvents,
		announced: cfg.IgnoreMissed,
		discovers: cfg.Discovers,
	}
	if !cfg.IgnoreMissed && (b.resumed || cfg.ReplayMissed) {
		b.request(user)
	}
	return b
}

// request makes the member deliver old events, for a Join with replay or a start that asks for
// them. It returns stored events that must be delivered now.
func (b *backlog) request(user *eventbus.UserEvents) []eventbus.Event {
	undecided := !b.replayed && !b.declined
	b.replayed = true
	if b.resumed {
		// A restarted member gets all that it has missed. Its snapshot prevents repetitions.
		user.SetReplay(eventbus.ReplayAll)
		return nil
	}
	user.SetReplay(eventbus.ReplaySlots)
	if undecided {
		// The cluster may have found this new member before the operator joined it with replay. The
		// old events were then stored and ignored, and now arrive only as duplicates.
		return user.ReplayIgnored()
	}
	return nil
}

// decline handles the push/pull of a Join that ignores old events. clock is the peer's event clock,
// and first reports that this is the first push/pull.
func (b *backlog) decline(user *eventbus.UserEvents, clock uint64, first bool) {
	b.replayed, b.declined = false, true
	user.SetReplay(0)
	if b.discovers || (b.announced && (first || !b.joined)) {
		// This is the configured join of the start, which may have taken minutes of retries. A
		// deploy that was sent meanwhile is meant for this member.
		user.IgnoreBefore(clock)
	} else {
		// An operator joins an agent that may have run alone for days. It must not run what the
		// cluster has sent during those days.
		user.IgnoreSoFar(clock)
	}
}

// onFirstContact decides at the first push/pull which events are old, unless decline does. clock is
// the peer's event clock. certain reports that the peer sends ages, or that this member has only
// just started. Otherwise the peer's events may have been sent after the start.
func (b *backlog) onFirstContact(user *eventbus.UserEvents, clock uint64, certain bool) {
	switch {
	case b.announced && !b.replayed:
		// The member was started to join without replay, but a peer has found it first. It must not
		// run old deploys because of that race.
		b.decline(user, clock, true)
	case b.resumed:
		// The member has restarted, and its snapshot says which events are finished. The minimum
		// stays. The call only notes that the first peer is sending its events now.
		user.IgnoreBefore(user.MinTime())
	case certain && !b.replayed:
		// A new member that has not asked for a replay runs none of the cluster's history.
		user.IgnoreBefore(clock)
	default:
		// A replay was requested, or HashiCorp Serf has found a member that has long been running.
		// The recent events are delivered, because ignoring them could lose a new event.
		user.IgnoreBefore(clock - min(clock, eventbus.ReplaySlots))
	}
}
