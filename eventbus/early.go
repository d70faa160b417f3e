package eventbus

import (
	"slices"
	"time"
)

// This file handles local events whose Lamport times turn out to be far behind the cluster's.

// Withdraw removes a local event from the history, and returns it for Send. It must never have left
// this member, because its second copy cannot be recognised. recent are the latest events of the
// cluster, the earliest first, and t is their transit. ok is false if the event must keep its
// Lamport time.
func (u *UserEvents) Withdraw(key EventKey, recent []UserMessage, t Transit) (p PendingEvent, ok bool) {
	at, found := u.log.find(key)
	if !found || len(u.log.between(key.LTime, key.LTime+1)) > 1 {
		// An equal event could no longer be found without this one: see eventLog.locate.
		return p, false
	}
	e := u.log.entries[at]
	if e.coalesce && !u.isLatest(at, recent, t) {
		return p, false
	}
	u.log.remove(at, at+1)
	u.stats.Sent--
	return e.pending(), true
}

func (e *entry) pending() PendingEvent {
	event := e.event()
	return PendingEvent{event.Name, event.Payload, e.coalesce, e.stamp, e.sent}
}

// isLatest reports whether the event at this position is certainly the latest with its name.
//
// A new host sends "deploy v1", and joins five minutes later. Meanwhile the cluster has run "deploy
// v2". The highest Lamport time would make v1 the last value.
func (u *UserEvents) isLatest(at int, recent []UserMessage, t Transit) bool {
	e := &u.log.entries[at]
	for i := range recent {
		// The first event must be older, too. Otherwise a later one with this name may precede it.
		m := &recent[i]
		matters := i == 0 || string(m.Name) == e.name()
		if matters && !u.isOlder(origin{sent: u.sentAt(m, false, t), stamp: m.Stamp}, e.origin()) {
			return false
		}
	}
	hasName := func(later entry) bool { return later.name() == e.name() }
	return len(recent) > 0 && !slices.ContainsFunc(u.log.entries[at+1:], hasName)
}

// Aged returns the gossip of a stored event with its present age, or nil if that exceeds limit. The
// message names the previous event, unless that is zero. It is valid until the next call.
func (u *UserEvents) Aged(key, previous EventKey, limit time.Duration) []byte {
	at, found := u.log.find(key)
	if !found || u.minAge(u.log.entries[at].sent) > limit {
		return nil
	}
	u.encode(u.log.entries[at].pending(), key.LTime, previous)
	return u.buffer
}

// Stranded returns the keys of the local events that the cluster has never accepted, each only
// once. They are far before the history, although they are newer than its first event.
//
// Two new hosts first meet each other, and one runs an event of the other. Then they join a cluster
// that has sent 20,000 events.
func (u *UserEvents) Stranded() (keys []EventKey) {
	floor := u.floor()
	first := u.log.start(floor)
	if first == len(u.log.entries) {
		return nil
	}
	for i := range first {
		// An event that has left the history in the ordinary way is not followed by a long gap.
		e := &u.log.entries[i]
		wasSkipped := e.key.LTime+uint64(first-i)+oldestTimes < floor
		if e.own && wasSkipped && u.gap(u.log.entries[first].sent, e.sent) >= 0 {
			e.own = false
			keys = append(keys, e.key)
		}
	}
	return keys
}
