package values

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership/valuetable"
)

// This file shows what a Store does: in its status, in the log and in events.

const (
	// summaryNamesMax is the number of names in the summary of an event, and summaryRunesMax the
	// length of each text.
	summaryNamesMax = 3
	summaryRunesMax = 80
	// lateAfter is the age from which the summary says when a change was made.
	lateAfter = time.Minute
)

// Status is the state of a Store.
type Status struct {
	InUse, IsUsable bool
	Values          int // the number of names that are set
	// Stale is empty unless the values may be outdated. It is then a printable reason.
	Stale string
	// Moved is empty, or the path at which the values from a cluster with another key are kept.
	Moved string
	// Path is that of the file. It is empty if the agent has no snapshot.
	Path string
	// SaveErr is why the file lacks the latest table.
	SaveErr error
	// Damaged is the path at which a damaged file has been kept at the start, or empty.
	Damaged string

	Changes       uint64 // names whose text has changed on this agent
	Unconfirmed   uint64 // writes of this agent that could still be lost
	FetchesFailed uint64
}

type counters struct{ changes, unconfirmed atomic.Uint64 }

// Status returns the state of s. It does not wait for the disk, and sends nothing.
func (s *Store) Status() Status {
	now := s.state.Load()
	wasAsked := s.readyBy.Load() != nil
	status := Status{
		InUse: wasAsked || now.Sum != 0 || now.Unfetched != "",
		// Only a read or a handler makes the agent check a table that it has received.
		IsUsable:      s.usable.isSet() || (!wasAsked && now.Sum != 0),
		Values:        len(now.values),
		Changes:       s.counters.changes.Load(),
		Unconfirmed:   s.counters.unconfirmed.Load(),
		FetchesFailed: now.FetchesFailed,
	}
	if now.Unfetched != "" {
		status.Stale = "it cannot fetch the values from " + journal.QuoteUnprintable(now.Unfetched)
	}
	if d := s.disk; d != nil {
		status.Path = d.writer.Path
		status.SaveErr = d.trouble()
		status.Damaged = d.damaged
		if now.Replaced != nil {
			status.Moved = d.writer.Path + ignoredSuffix
		}
	}
	return status
}

// describeChange returns the log line for a change. An empty text means that the name is not set.
func describeChange(name string, c valuetable.Change) string {
	switch {
	case c.Value == "":
		return fmt.Sprintf("Value %s was deleted by %s; it was %q", name, Author(c), c.Previous)
	case c.Previous == "":
		return fmt.Sprintf("Value %s is now %q, set by %s; it was not set before", name, c.Value, Author(c))
	}
	return fmt.Sprintf("Value %s is now %q, set by %s; it was %q", name, c.Value, Author(c), c.Previous)
}

// record logs each name that a new table has changed. All of them make one event, so that an import
// does not displace the other recent events.
func (s *Store) record(changes map[string]valuetable.Change) {
	s.counters.changes.Add(uint64(len(changes)))
	news := make(map[string]valuetable.Change)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		c := changes[name]
		s.cfg.Log.Printf(journal.Info, component, "%s%s", describeChange(name, c), s.lateNote(c))
		// An agent without a snapshot receives all values at each start. An event would blame
		// their authors for a change at that time.
		isFirstCopy := s.disk == nil && !s.current.isSet() && c.Previous == "" && s.precedesStart(c)
		if !isFirstCopy {
			news[name] = c
		}
	}
	if len(news) > 0 {
		s.cfg.Link.Record(s.eventOf(news))
	}
}

// witness finds out without a clock which changes were made while this agent was running. If the
// writer's clock is behind, a new change would otherwise seem to precede the start. Only the event
// loop uses it.
type witness struct {
	hasSeenValues bool  // a peer with values has sent a request
	firstStamp    int64 // of the write that the first such request has brought, or 0
}

// noteRequest takes the request of a peer. A writer begins its exchange with the entries that it has
// just written. Any later request can have old entries that this agent lacks.
func (w *witness) noteRequest(q *valuetable.Message) {
	if w.hasSeenValues || q.TableSum() == 0 {
		return
	}
	w.hasSeenValues = true
	if !q.WantsUses {
		// This need not be a write. A peer that has just started can begin a comparison without
		// values, receive them from another member, and pass them on in its second request.
		return
	}
	for _, e := range q.Changes {
		w.firstStamp = min(cmp.Or(w.firstStamp, e.Stamp), e.Stamp)
	}
}

// hasSeen reports whether c is known to have been made while this agent was running.
func (w *witness) hasSeen(c valuetable.Change) bool {
	return w.firstStamp != 0 && c.Stamp >= w.firstStamp
}

// precedesStart reports whether c seems to have been made before this agent started. Time has only
// whole seconds, and Stamp can be ahead of all clocks, so either one is enough.
func (s *Store) precedesStart(c valuetable.Change) bool {
	if s.witness.hasSeen(c) {
		return false
	}
	start := time.Now().Add(-time.Since(s.openedAt)) // the clock may have been set since
	return (c.Time > 0 && c.Time < start.Unix()) || c.Stamp < start.UnixMilli()
}

// lateNote returns a remark with the time of a change that this agent has missed, as while it was
// stopped or cut off. It returns "" for other changes.
func (s *Store) lateNote(c valuetable.Change) string {
	madeAt := time.Unix(c.Time, 0)
	if c.Time == 0 || (!s.precedesStart(c) && time.Since(madeAt) < lateAfter) {
		return ""
	}
	return " (changed earlier, at " + madeAt.UTC().Format(time.RFC3339) + ")"
}

// eventOf returns the event for changes, which must not be empty.
func (s *Store) eventOf(changes map[string]valuetable.Change) eventbus.Event {
	names := slices.Sorted(maps.Keys(changes))
	var authors []string
	for _, c := range changes {
		authors = append(authors, Author(c)+s.lateNote(c))
	}
	slices.Sort(authors)
	plain := func(text string) string { return text }
	quoted := func(name string) string {
		switch text := []rune(changes[name].Value); {
		case len(text) == 0:
			return "deleted"
		case len(text) > summaryRunesMax:
			return fmt.Sprintf("%q…", string(text[:summaryRunesMax]))
		}
		return fmt.Sprintf("%q", changes[name].Value)
	}
	summary := journal.JoinFirst(names, summaryNamesMax, quoted, ", ", " ") + " by " +
		journal.JoinFirst(slices.Compact(authors), summaryNamesMax, plain, ", ", " ")
	return eventbus.Event{
		Type:    eventbus.ValueChanged,
		Name:    journal.JoinFirst(names, summaryNamesMax, plain, ", ", " "),
		Payload: []byte(summary),
		Changes: changes,
	}
}

// Author returns the user and the member that made a change, as printable text.
func Author(c valuetable.Change) string {
	// The table does not name a member for a deletion that it no longer lists.
	member := journal.QuoteUnprintable(cmp.Or(c.By, "an unknown member"))
	if c.User == "" {
		return member
	}
	return journal.QuoteUnprintable(c.User) + " on " + member
}

// LocalUser returns the user of a change that a local account has asked for without a token. uid is
// negative on a system without user IDs.
func LocalUser(uid int) string {
	if uid < 0 {
		return ""
	}
	return fmt.Sprint("uid ", uid)
}
