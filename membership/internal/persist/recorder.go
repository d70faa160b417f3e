// Package persist decides what a member writes to its snapshot. Its state is the latest Lamport
// times that the snapshot has. It knows neither the member table nor the file.
package persist

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/eventbus"
	"serf/eventbus/lamport"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/snapshot"
)

// persistInterval is the time between records of a membership clock that advances without member
// events, as in HashiCorp Serf.
const persistInterval = 500 * time.Millisecond

// tagsInterval is the minimum time between two records of changed tags. Some clusters publish their
// load in a tag, and each agent would write all those changes to its disk.
const tagsInterval = time.Minute

// Recorder emits the records of the snapshot.
type Recorder struct {
	env                 *env.Env
	enabled             bool
	clock, event, query uint64 // the latest times in the snapshot
	eventsBefore        uint64 // all earlier user events are finished
	due                 int64  // when to record the membership clock, or env.Never; see Arm

	retagged map[string]*eventbus.Member // alive members whose tags are newer than the snapshot's
	tagsAt   int64                       // when they may be recorded
}

// New returns a Recorder. Unless it is enabled, it emits no records.
func New(e *env.Env, enabled bool) Recorder {
	return Recorder{env: e, enabled: enabled, due: env.Never, retagged: make(map[string]*eventbus.Member)}
}

// Restore passes the clocks of the previous run to the functions, which return false for a time
// that is too large to be genuine. Other members would reject each message with it.
func (w *Recorder) Restore(r *snapshot.Recovered, member, event, query func(ltime uint64) bool) {
	for _, clock := range []struct {
		name     string
		restore  func(uint64) bool
		ltime    uint64
		recorded *uint64
	}{
		{"clock", member, r.Clock, &w.clock},
		{"event clock", event, r.EventClock, &w.event},
		{"query clock", query, r.QueryClock, &w.query},
	} {
		if clock.restore(clock.ltime) {
			*clock.recorded = clock.ltime
			continue
		}
		w.env.Stats.LTimeRefused++
		w.env.Drop(fmt.Errorf("membership: snapshot: %s: %w (%d)", clock.name, eventbus.ErrLTime, clock.ltime))
	}
}

// ResumeEvents notes that the previous run has finished the events before ltime.
func (w *Recorder) ResumeEvents(ltime uint64) { w.eventsBefore = ltime }

// recording reports whether the snapshot still accepts records. After the local member has left, it
// accepts only clocks and events.
func (w *Recorder) recording() bool { return w.enabled && !w.env.Stopped() }

// Record writes r to the snapshot.
//
// Once the local member is leaving, members are no longer recorded. The next run would otherwise
// rejoin the cluster that it has left.
func (w *Recorder) Record(r snapshot.Record) {
	// A record that is not about a clock counts as one about members. The record of the leave itself
	// must therefore be written while the state is still Alive.
	isAboutClock := r.LTime > 0 || r.SetBack
	if w.recording() && (w.env.State() == env.Alive || isAboutClock) {
		kept := r
		w.env.Emit(effect.Effect{Kind: effect.KindSnapshot, Record: &kept})
	}
}

// RecordMember writes the change of a member's status, address or tags.
//
// The next run rejoins through these addresses. Departed members are kept, too: an agent that
// restarts during an outage lists all its peers as failed.
func (w *Recorder) RecordMember(now time.Time, change *eventbus.Change, clock lamport.Clock) {
	if !w.recording() {
		return
	}
	m := change.Member
	delete(w.retagged, m.Name)
	switch change.Type {
	case eventbus.MemberJoin, eventbus.MemberUpdate:
		if m.Status != eventbus.StatusAlive && m.Status != eventbus.StatusLeaving {
			break
		}
		w.Record(snapshot.Record{Kind: snapshot.RecordAlive, Name: m.Name, Addr: m.Addr})
		if change.Type == eventbus.MemberUpdate {
			w.retagged[m.Name] = m
		} else {
			w.recordTagsOf(m)
		}
	case eventbus.MemberFailed, eventbus.MemberLeave:
		for _, r := range snapshot.Departure(m, snapshot.AboutMember(m, now)) {
			w.Record(r)
		}
	case eventbus.MemberReap:
		w.Record(snapshot.Record{Kind: snapshot.RecordGone, Name: m.Name})
	}
	w.RecordClock(clock)
}

func (w *Recorder) recordTagsOf(m *eventbus.Member) {
	about := snapshot.AboutMember(m, time.Time{})
	w.Record(snapshot.Record{Kind: snapshot.RecordAbout, Name: m.Name, About: &about})
}

// RecordTags writes the tags that have changed. It must also be called before the member stops.
func (w *Recorder) RecordTags(at int64) {
	for _, name := range slices.Sorted(maps.Keys(w.retagged)) {
		w.recordTagsOf(w.retagged[name])
	}
	clear(w.retagged)
	w.tagsAt = at + int64(tagsInterval)
}

// Fire writes the clock and the tags, if they are due.
func (w *Recorder) Fire(at int64, clock lamport.Clock) {
	if w.due <= at {
		w.RecordClock(clock)
	}
	if len(w.retagged) > 0 && w.tagsAt <= at {
		w.RecordTags(at)
	}
}

// RecordClock writes the membership clock if it has advanced.
//
// A restarted member with a lower clock would send intents that its peers ignore as stale.
func (w *Recorder) RecordClock(clock lamport.Clock) {
	if r := snapshot.ClockRecord(snapshot.RecordClock, clock); w.recording() && r.LTime > w.clock {
		w.clock = r.LTime
		w.Record(r)
	}
}

// RecordEvent writes that a user event is finished: it is about to be delivered, or a later event
// has replaced it. With replaces, earlier events with its name must not follow it in the next run
// either. It ignores events from before the event clock was set back.
//
// After a restart, peers offer their recent events again. Without the record, a deploy would run
// twice.
func (w *Recorder) RecordEvent(e *eventbus.Event, stamp uint64, replaces bool, clock uint64) {
	if !w.recording() || e.LTime < w.eventsBefore || e.LTime >= clock {
		return
	}
	w.Record(snapshot.Record{Kind: snapshot.RecordEvent, LTime: e.LTime, Hash: eventbus.PlainKey(e).Hash})
	if !e.Coalesce { // an equal event of another sender must still run
		w.Record(snapshot.Record{Kind: snapshot.RecordEvent, LTime: e.LTime, Hash: eventbus.StampKey(e, stamp).Hash})
	}
	if replaces {
		w.Record(snapshot.Record{Kind: snapshot.RecordEvent, LTime: e.LTime, Hash: eventbus.NameKey(e).Hash})
	}
	// The clock follows the event. For a clock without its event, the snapshot marks all earlier
	// events as finished.
	w.recordLTime(snapshot.RecordEventClock, e.LTime, &w.event)
}

// RecordIgnored writes that the ignored events before ltime are finished. Others are only
// finished one by one: the other side of a partition may have events with any Lamport time.
func (w *Recorder) RecordIgnored(ltime uint64) {
	if w.recording() && ltime > w.eventsBefore {
		w.eventsBefore = ltime
		w.Record(snapshot.Record{Kind: snapshot.RecordEventsBefore, LTime: ltime})
	}
}

// recordLTime writes the time of a user event or query if it is later than last, before it is
// delivered.
func (w *Recorder) recordLTime(kind snapshot.RecordKind, ltime uint64, last *uint64) {
	if ltime > *last && w.recording() {
		*last = ltime
		w.Record(snapshot.Record{Kind: kind, LTime: ltime})
	}
}

// RecordQuery writes the time of a query before it is delivered.
//
// A restarted agent would otherwise run a query again that is still being gossiped.
//
// If the query has selected this member by name, its time can be ahead of other senders' clocks.
// The next run can then miss their queries for a few seconds.
func (w *Recorder) RecordQuery(ltime uint64) {
	w.recordLTime(snapshot.RecordQueryClock, ltime, &w.query)
}

// SetBack writes that the clock of the given kind was set back.
//
// The snapshot keeps the highest time otherwise, so the next run would restore the wrong clock.
//
// After a restart, the member may then run some events twice if it fetches missed events.
func (w *Recorder) SetBack(kind snapshot.RecordKind) {
	w.Record(snapshot.Record{Kind: kind, SetBack: true})
	switch kind {
	case snapshot.RecordClock:
		w.clock = 0
	case snapshot.RecordEventClock:
		w.event, w.eventsBefore = 0, 0
	case snapshot.RecordQueryClock:
		w.query = 0
	}
}

// Arm schedules the next record of the clock if it has advanced.
func (w *Recorder) Arm(at int64, clock lamport.Clock) {
	// tagsAt may be from long ago, and Deadline must not return a time before this input.
	w.tagsAt = max(w.tagsAt, at)
	switch {
	case !w.recording() || snapshot.ClockRecord(snapshot.RecordClock, clock).LTime <= w.clock:
		w.due = env.Never
	case w.due == env.Never:
		w.due = at + int64(persistInterval)
	}
}

// Deadline returns when Fire must be called.
func (w *Recorder) Deadline() int64 {
	if len(w.retagged) > 0 {
		return min(w.due, w.tagsAt)
	}
	return w.due
}
